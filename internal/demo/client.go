package demo

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/kmsd/kmsd/internal/apis"
)

// client calls the cluster as one principal. The SDK's IAM client would add megabytes to the
// program for a few calls.
type client struct {
	http             *http.Client
	endpoint, region string
	credentials      aws.Credentials
}

// object is a JSON object, and form holds the parameters of an IAM or STS call.
type (
	object = map[string]any
	form   = map[string]string
)

// refusal is an error response.
type refusal struct{ code, body string }

func (r *refusal) Error() string { return r.body }

// refusedWith reports whether err is an error response whose code begins with prefix.
func refusedWith(err error, prefix string) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && strings.HasPrefix(r.code, prefix)
}

// callJSON calls an operation of a service with the JSON protocol. out may be nil.
func (c client) callJSON(ctx context.Context, api *apis.Service, operation string, in object, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {api.TargetPrefixes[0] + "." + operation}}
	if body, err = c.send(ctx, api.Name, "/", header, body); err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(body, out)
}

// callQuery calls an operation of IAM or STS. out may be nil.
func (c client) callQuery(ctx context.Context, api *apis.Service, action string, in form, out any) error {
	values := url.Values{"Action": {action}, "Version": {api.Version}}
	for name, value := range in {
		values.Set(name, value)
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	body, err := c.send(ctx, api.Name, "/", header, []byte(values.Encode()))
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	if out == nil {
		return nil
	}
	return xml.Unmarshal(body, out)
}

// callAdmin posts to one of kmsd's own routes.
func (c client) callAdmin(ctx context.Context, path string, in object) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if _, err = c.send(ctx, "kmsd", path, http.Header{"Content-Type": {"application/json"}}, body); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// send signs and sends a request, and returns the body of a successful response.
func (c client) send(ctx context.Context, service, path string, header http.Header, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.endpoint+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	request.Header.Set("User-Agent", "kmsd-demo")
	sum := sha256.Sum256(body)
	err = v4.NewSigner().SignHTTP(ctx, c.credentials, request, hex.EncodeToString(sum[:]), service, c.region, time.Now())
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusOK {
		return nil, &refusal{code: response.Header.Get("x-amzn-ErrorType"), body: string(body)}
	}
	return body, err
}

// as returns a client with other credentials.
func (c client) as(credentials aws.Credentials) client {
	c.credentials = credentials
	return c
}
