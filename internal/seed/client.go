package seed

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/kmsd/kmsd/service"
)

const (
	// retryFor is how long a call is repeated while the cluster is overloaded or elects a leader.
	retryFor   = time.Minute
	retryPause = 50 * time.Millisecond
)

type client struct {
	Config
	http *http.Client
}

// A response is a call's status and, after a failure, its error.
type response struct {
	status  int
	Code    string `json:"__type"`
	Message string
}

func (r *response) exists() bool {
	return strings.Contains(r.Code, "AlreadyExists") || strings.Contains(r.Code, "ResourceExists")
}

func (r *response) transient() bool {
	return r.status >= http.StatusInternalServerError || strings.Contains(r.Code, "Throttling") || r.Code == "TooManyUpdates"
}

// create makes a call, unless its resource exists.
func (cl *client) create(ctx context.Context, c *call) error {
	if cl.has(c) {
		return nil
	}
	agent, withdraw := cl.Presets.offer(&c.preset)
	defer withdraw()
	header := http.Header{
		"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {c.api.TargetPrefixes[0] + "." + c.operation},
		"User-Agent": {agent}, "Amz-Sdk-Invocation-Id": {service.NewUUID()},
	}
	for start := time.Now(); ; time.Sleep(retryPause) {
		r, err := cl.send(ctx, c, header.Clone())
		switch {
		case err != nil:
			return err
		case r.status == http.StatusOK || r.exists():
			return nil
		case !r.transient() || time.Since(start) > retryFor:
			return fmt.Errorf("%s: %s: %s", c.operation, r.Code, r.Message)
		}
	}
}

// has reports whether a key or a secret exists. The API refuses to create them again with errors that
// also have other causes.
func (cl *client) has(c *call) (exists bool) {
	view := cl.State.View()
	if c.spec != "" {
		_, exists = view.Key(c.region, c.preset.ID)
	} else if c.secret != "" {
		_, exists = view.Secret(view.Meta().OperatorAccount, c.region, c.secret)
	}
	return exists
}

func (cl *client) send(ctx context.Context, c *call, header http.Header) (*response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, cl.Endpoint+"/", bytes.NewReader(c.body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	sum, root := sha256.Sum256(c.body), aws.Credentials{AccessKeyID: cl.AccessKeyID, SecretAccessKey: cl.SecretAccessKey}
	if err := v4.NewSigner().SignHTTP(ctx, root, request, hex.EncodeToString(sum[:]), c.api.Name, c.region, time.Now()); err != nil {
		return nil, err
	}
	answer, err := cl.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	r := &response{status: answer.StatusCode}
	body, err := io.ReadAll(answer.Body)
	if err == nil && r.status != http.StatusOK {
		err = json.Unmarshal(body, r)
	}
	return r, err
}
