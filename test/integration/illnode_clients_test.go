//go:build netns && failover

package integration_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// The kinds of clients. The SDK for Go makes overlapping calls, of which some are writes. boto3 makes one
// read after another. The busy client is the SDK for Go with the settings of docs/use/sdks.md, and only reads.
// kmsd's own client has the deadline of the Kubernetes plugin.
const (
	goSDK     = "Go"
	busyGoSDK = "busy Go"
	boto3     = "boto3"
	ownClient = "kmsd"
)

const (
	// clientsOfAKind connect in turn, so that one of them begins on each node.
	clientsOfAKind = 3
	callEvery      = 200 * time.Millisecond
	busyCallEvery  = 20 * time.Millisecond
	writeEvery     = 25 // calls
	pluginTimeout  = 3 * time.Second
	// sdkTimeout makes a write that hangs fail before the observation ends.
	sdkTimeout = 12 * time.Second
	// A read that takes slowRead has waited for an ill node.
	slowRead = time.Second
)

// A loggedCall is also a line of testdata/reader.py.
type loggedCall struct {
	Client       int
	Began, Ended int64 // in Unix nanoseconds
	Error        string
	isWrite      bool
}

// A callLog has the calls of one kind of client on one route, in the order in which they ended.
type callLog struct {
	mu    sync.Mutex
	calls []loggedCall
}

func (l *callLog) add(call loggedCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(l.calls, call)
}

func (l *callLog) record(client int, isWrite bool, do func() error) {
	call := loggedCall{Client: client, Began: time.Now().UnixNano(), isWrite: isWrite}
	if err := do(); err != nil {
		call.Error = err.Error()
	}
	call.Ended = time.Now().UnixNano()
	l.add(call)
}

func (l *callLog) allConnected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	served := map[int]bool{}
	for _, call := range l.calls {
		if call.Error == "" {
			served[call.Client] = true
		}
	}
	return len(served) == clientsOfAKind
}

// An observation is what the clients of a callLog saw during a fault.
type observation struct {
	began  time.Time
	failed []loggedCall
	pause  time.Duration // the longest time that a client went without a successful read
	// lastSlowRead is how far into the fault the latest slow read began.
	lastSlowRead time.Duration
}

func (l *callLog) since(began time.Time) observation {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := observation{began: began}
	var lastRead [clientsOfAKind]int64
	noteRead := func(client int, at int64) {
		o.pause = max(o.pause, time.Duration(at-max(lastRead[client], began.UnixNano())))
		lastRead[client] = at
	}
	for _, call := range l.calls {
		switch {
		case call.Error != "":
			o.failed = append(o.failed, call)
		case !call.isWrite:
			noteRead(call.Client, call.Ended)
			if time.Duration(call.Ended-call.Began) >= slowRead {
				o.lastSlowRead = max(o.lastSlowRead, time.Unix(0, call.Began).Sub(began))
			}
		}
	}
	for client := range lastRead {
		noteRead(client, time.Now().UnixNano())
	}
	return o
}

// startClients returns once each client has been served. They run until the test ends.
func (c *illCluster) startClients(kind, url string) *callLog {
	log := new(callLog)
	switch kind {
	case boto3:
		c.startBoto3(log, url)
	case goSDK:
		c.startInProcess(log, func() illCall { return c.sdkCall(url, defaultRetries) }, callEvery, true)
	case busyGoSDK:
		c.startInProcess(log, func() illCall { return c.sdkCall(url, manualsSettings) }, busyCallEvery, false)
	case ownClient:
		c.startInProcess(log, func() illCall { return c.ownCall(url) }, callEvery, false)
	}
	until(c.t, "the first calls of "+kind+" at "+url, log.allConnected)
	return log
}

type illCall func(ctx context.Context, isWrite bool) error

func (c *illCluster) startInProcess(log *callLog, newClient func() illCall, every time.Duration, writes bool) {
	ctx := c.t.Context()
	for i := range clientsOfAKind {
		call := newClient()
		must(c.t, "a client's first call", 0, call(ctx, false))
		go func() {
			tick := time.Tick(every)
			for n := 1 + i*writeEvery/clientsOfAKind; ctx.Err() == nil; n++ {
				isWrite := writes && n%writeEvery == 0
				go log.record(i, isWrite, func() error { return call(ctx, isWrite) })
				<-tick
			}
		}()
	}
}

func defaultRetries(o *kms.Options) { o.Retryer = retry.NewStandard() }

func manualsSettings(o *kms.Options) {
	o.HTTPClient = o.HTTPClient.(*awshttp.BuildableClient).WithReadTimeout(5 * time.Second)
	o.Retryer = retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts = 10
		o.RateLimiter = ratelimit.None
	})
}

func (c *illCluster) sdkCall(url string, settings func(*kms.Options)) illCall {
	client := c.kms(c.members[0], settings, func(o *kms.Options) { o.BaseEndpoint = &url })
	return func(ctx context.Context, isWrite bool) (err error) {
		ctx, cancel := context.WithTimeout(ctx, sdkTimeout)
		defer cancel()
		if isWrite {
			_, err = client.UpdateKeyDescription(ctx, &kms.UpdateKeyDescriptionInput{KeyId: &c.writtenKey, Description: aws.String(time.Now().String())})
		} else {
			_, err = client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: c.ciphertext})
		}
		return err
	}
}

func (c *illCluster) ownCall(url string) illCall {
	load := func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
		root := credentials.NewStaticCredentialsProvider(c.root.AccessKeyID, c.root.SecretAccessKey, "")
		none := []string{os.DevNull}
		options = append(options, config.WithCredentialsProvider(root), config.WithSharedConfigFiles(none), config.WithSharedCredentialsFiles(none))
		return config.LoadDefaultConfig(ctx, options...)
	}
	client, err := kmsclient.New(c.t.Context(), kmsclient.Options{Endpoints: []string{url}, Region: c.region, CABundle: c.caBundle, LoadConfig: load})
	must(c.t, "making a client", client, err)
	return func(ctx context.Context, _ bool) error {
		ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
		defer cancel()
		_, err := client.Decrypt(ctx, "", c.ciphertext, nil)
		return err
	}
}

func (c *illCluster) startBoto3(log *callLog, url string) {
	cmd := exec.CommandContext(c.t.Context(), "/usr/bin/python3", "testdata/reader.py", url, fmt.Sprint(clientsOfAKind), base64.StdEncoding.EncodeToString(c.ciphertext))
	cmd.Env = []string{
		"AWS_ACCESS_KEY_ID=" + c.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + c.root.SecretAccessKey, "AWS_DEFAULT_REGION=" + c.region,
		"AWS_CA_BUNDLE=" + c.caBundle, "AWS_EC2_METADATA_DISABLED=true", "HOME=" + c.proxyDir,
	}
	cmd.Stderr = os.Stderr
	_, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	must(c.t, "starting boto3", 0, errors.Join(inErr, outErr, cmd.Start()))
	c.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	go func() {
		for lines := json.NewDecoder(output); ; {
			var call loggedCall
			if lines.Decode(&call) != nil {
				return
			}
			log.add(call)
		}
	}()
}
