package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// The ways to call kmsd.
const (
	leanClient         = "lean"      // presigned requests over HTTP/1.1 connections that stay open
	roleClient         = "role"      // like lean, with the credentials of a role session
	sdkClient          = "sdk"       // the AWS SDK for Go over HTTP/2, with one shared client for each node
	reconnectingClient = "reconnect" // a new connection for each call, without TLS session resumption
)

var clientKinds = []string{leanClient, roleClient, sdkClient, reconnectingClient}

func checkClient(kind string) error {
	if !slices.Contains(clientKinds, kind) {
		return fmt.Errorf("the client %q is none of %s", kind, strings.Join(clientKinds, ", "))
	}
	return nil
}

// A callerFunc is a caller without a connection of its own.
type callerFunc func() error

func (f callerFunc) call() error { return f() }
func (f callerFunc) close()      {}

func reconnectingCallers(clients []*client, name string, bodies [][]byte) newCaller {
	return func(number int) (caller, error) {
		c, body := clients[number%len(clients)], bodies[number%len(bodies)]
		return callerFunc(func() error {
			_, err := c.post(c.text(name, body))
			return err
		}), nil
	}
}

// An sdkCall sends one prepared input through the SDK.
type sdkCall func(*kms.Client) error

// sdkOperations decode a request's body into its sdkCall.
var sdkOperations = map[string]func(body []byte) (sdkCall, error){
	"Encrypt":         sdkOperation((*kms.Client).Encrypt),
	"Decrypt":         sdkOperation((*kms.Client).Decrypt),
	"ReEncrypt":       sdkOperation((*kms.Client).ReEncrypt),
	"GenerateDataKey": sdkOperation((*kms.Client).GenerateDataKey),
	"GenerateMac":     sdkOperation((*kms.Client).GenerateMac),
	"DescribeKey":     sdkOperation((*kms.Client).DescribeKey),
	"CreateKey":       sdkOperation((*kms.Client).CreateKey),
	"Sign":            sdkOperation((*kms.Client).Sign),
	"Verify":          sdkOperation((*kms.Client).Verify),
}

type sdkMethod[In, Out any] = func(*kms.Client, context.Context, *In, ...func(*kms.Options)) (*Out, error)

func sdkOperation[In, Out any](method sdkMethod[In, Out]) func([]byte) (sdkCall, error) {
	return func(body []byte) (sdkCall, error) {
		var in In
		err := json.Unmarshal(body, &in)
		return func(c *kms.Client) error {
			own := in
			_, err := method(c, context.Background(), &own)
			return err
		}, err
	}
}

func sdkCallers(clients []*client, name string, bodies [][]byte) (newCaller, error) {
	calls, err := sdkCalls(name, bodies)
	var sdks []*kms.Client
	for _, c := range clients {
		sdks = append(sdks, newSDK(c))
	}
	return func(number int) (caller, error) {
		sdk, next := sdks[number%len(sdks)], number*7
		return callerFunc(func() error {
			next++
			return calls[next%len(calls)](sdk)
		}), nil
	}, err
}

func sdkCalls(name string, bodies [][]byte) (calls []sdkCall, err error) {
	decode, ok := sdkOperations[name]
	if !ok {
		return nil, errors.New("the SDK client sends only KMS operations")
	}
	for _, body := range bodies {
		call, err := decode(body)
		if err != nil {
			return nil, err
		}
		calls = append(calls, call)
	}
	return calls, nil
}

// newSDK returns a client with the SDK's default transport. It reads no configuration from the
// environment, and does not retry, so that an error ends the measurement.
func newSDK(c *client) *kms.Client {
	web := awshttp.NewBuildableClient().WithTimeout(answerTime).WithTransportOptions(func(t *http.Transport) {
		t.TLSClientConfig.RootCAs = c.tls.RootCAs
		t.Proxy = nil
	})
	return kms.New(kms.Options{
		Region:       c.region,
		BaseEndpoint: aws.String("https://" + c.address),
		Credentials:  credentials.NewStaticCredentialsProvider(c.id, c.secret, ""),
		Retryer:      aws.NopRetryer{},
		HTTPClient:   onlyHTTP2{web},
	})
}

// onlyHTTP2 fails a call that used another protocol.
type onlyHTTP2 struct{ aws.HTTPClient }

func (c onlyHTTP2) Do(request *http.Request) (*http.Response, error) {
	response, err := c.HTTPClient.Do(request)
	if err == nil && response.ProtoMajor != 2 {
		return nil, errors.Join(fmt.Errorf("the SDK used %s", response.Proto), response.Body.Close())
	}
	return response, err
}
