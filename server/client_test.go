package server_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// root is the credential of the operator account's root user.
var root = aws.Credentials{AccessKeyID: testkit.AccessKey, SecretAccessKey: testkit.RootSecret}

// testCluster adds calls by the AWS SDK to a cluster.
type testCluster struct {
	*testcluster.Cluster
	t *testing.T
}

// run calls test with three nodes in virtual time.
func run(t *testing.T, test func(*testing.T, *testCluster)) {
	t.Helper()
	runReporting(t, 0, test)
}

// runReporting is like run, and sets the interval at which the nodes report the last uses of keys.
func runReporting(t *testing.T, interval time.Duration, test func(*testing.T, *testCluster)) {
	t.Helper()
	options := testcluster.Options{AdjustNode: func(cfg *server.Config) { cfg.LastUseInterval = interval }}
	testcluster.Run(t, options, func(t *testing.T, c *testcluster.Cluster) { test(t, &testCluster{c, t}) })
}

// client returns the root user's client of node i. It never retries.
func (c *testCluster) client(i int) *awskms.Client { return c.clientAs(i, root) }

func (c *testCluster) clientAs(i int, who aws.Credentials) *awskms.Client {
	return awskms.New(awskms.Options{
		BaseEndpoint: aws.String(c.Endpoint(i)),
		Region:       testkit.Region,
		Credentials:  credentials.StaticCredentialsProvider{Value: who},
		Retryer:      aws.NopRetryer{},
		HTTPClient:   c.HTTPClient(),
	})
}

// admin calls the admin API on node i as the root user, and decodes the response into out.
func (c *testCluster) admin(i int, op, body string, out any) {
	c.t.Helper()
	session, err := c.Nodes[i].Service.Open(c.t.Context())
	check(c.t, err)
	response, err := session.Do(c.t.Context(), &service.Call{
		Service: admin.ServiceName, Operation: op, Body: []byte(body), Region: testkit.Region, RequestID: service.NewUUID(),
		Principal: awstypes.RootPrincipal(testkit.Account, testkit.AccessKey),
	})
	check(c.t, err)
	check(c.t, json.Unmarshal(response, out))
}

// newKeyOf creates a key with the given spec and usage, and returns its ID.
func (c *testCluster) newKeyOf(spec types.KeySpec, usage types.KeyUsageType) string {
	c.t.Helper()
	return c.Must(0, "CreateKey", obj{"KeySpec": spec, "KeyUsage": usage})["KeyMetadata"].(obj)["KeyId"].(string)
}

// encrypt calls Encrypt through node i, retrying while the node is unavailable, and returns the ID
// of the request that succeeded.
func (c *testCluster) encrypt(i int, key string) (requestID string) {
	c.t.Helper()
	c.Until("an Encrypt", func() bool {
		out, err := c.client(i).Encrypt(c.t.Context(), &awskms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
		if err == nil {
			requestID, _ = awsmiddleware.GetRequestIDMetadata(out.ResultMetadata)
		}
		return err == nil
	})
	return requestID
}

// errorCode returns the code of an API error, or "" for any other.
func errorCode(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return ""
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
