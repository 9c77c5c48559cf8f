package realcluster

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// AWSConfig configures an SDK client that calls a node as the root user, and retries during an
// election.
func (c *Cluster) AWSConfig(n *Node) aws.Config {
	c.t.Helper()
	ca, err := os.ReadFile(c.CAFile)
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	c.t.Cleanup(transport.CloseIdleConnections)
	return aws.Config{
		Region:       Region,
		BaseEndpoint: &n.Endpoint,
		Credentials:  credentials.NewStaticCredentialsProvider(c.AccessKeyID, c.SecretAccessKey, ""),
		HTTPClient:   &http.Client{Transport: transport},
		Retryer: func() aws.Retryer {
			return retry.NewStandard(func(o *retry.StandardOptions) { o.MaxAttempts, o.MaxBackoff = 30, time.Second })
		},
	}
}

// KMS returns a client of the last node, so that a test can kill the first.
func (c *Cluster) KMS() *kms.Client {
	c.t.Helper()
	return kms.NewFromConfig(c.AWSConfig(c.Nodes[len(c.Nodes)-1]))
}

// NewKey creates a symmetric key with an alias such as "alias/app", and returns the key's ARN.
func (c *Cluster) NewKey(alias string) string {
	c.t.Helper()
	client := c.KMS()
	created, err := client.CreateKey(c.t.Context(), &kms.CreateKeyInput{})
	if err == nil {
		_, err = client.CreateAlias(c.t.Context(), &kms.CreateAliasInput{AliasName: &alias, TargetKeyId: created.KeyMetadata.KeyId})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return *created.KeyMetadata.Arn
}

// SetEnabled enables or disables a key.
func (c *Cluster) SetEnabled(key string, enabled bool) {
	c.t.Helper()
	var err error
	if enabled {
		_, err = c.KMS().EnableKey(c.t.Context(), &kms.EnableKeyInput{KeyId: &key})
	} else {
		_, err = c.KMS().DisableKey(c.t.Context(), &kms.DisableKeyInput{KeyId: &key})
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
