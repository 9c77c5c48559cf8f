//go:build slow

package migration

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

type input = kmsclient.Input

// root is the user who runs the page's commands.
const root = "root"

// A side is one of the two services. Both have the same account ID and Region.
type side struct {
	t         *testing.T
	name      string // of its profile
	endpoint  string
	cluster   *realcluster.Cluster
	transport http.RoundTripper

	mu    sync.Mutex
	users map[string]aws.Credentials // guarded by mu
}

func newSide(t *testing.T, name string, c *realcluster.Cluster) *side {
	transport := c.AWSConfig(c.Nodes[0]).HTTPClient.(*http.Client).Transport.(*http.Transport)
	transport.MaxIdleConnsPerHost = 64
	return &side{
		t: t, name: name, endpoint: c.Nodes[0].Endpoint, cluster: c, transport: transport,
		users: map[string]aws.Credentials{root: {AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey}},
	}
}

func (s *side) addUser(name string) {
	s.call("iam:CreateUser", input{"UserName": name}, nil)
	s.addAccessKey(name)
}

func (s *side) addAccessKey(name string) {
	var out struct {
		AccessKey struct{ AccessKeyId, SecretAccessKey string }
	}
	s.call("iam:CreateAccessKey", input{"UserName": name}, &out)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users[name] = aws.Credentials{AccessKeyID: out.AccessKey.AccessKeyId, SecretAccessKey: out.AccessKey.SecretAccessKey}
}

func (s *side) accessKey(user string) aws.Credentials {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.users[user]
}

func (s *side) findAccessKey(id string) (aws.Credentials, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range s.users {
		if key.AccessKeyID == id {
			return key, true
		}
	}
	return aws.Credentials{}, false
}

// profile returns a user's section of the AWS configuration.
func (s *side) profile(user string) string {
	key := s.accessKey(user)
	return fmt.Sprintf("[profile %s]\nendpoint_url = %s\nregion = %s\nca_bundle = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		s.name, s.endpoint, realcluster.Region, s.cluster.CAFile, key.AccessKeyID, key.SecretAccessKey)
}

func (s *side) callAs(user, action string, in input, out any) error {
	client := kmsclient.Static{
		Endpoint: s.endpoint, Region: realcluster.Region, UserAgent: "test", Credentials: s.accessKey(user), Transport: s.transport,
	}
	return client.Call(s.t.Context(), action, in, out)
}

func (s *side) call(action string, in input, out any) {
	s.t.Helper()
	check(s.t, s.callAs(root, action, in, out))
}

// key returns the ARN of the key with an alias.
func (s *side) key(name string) string {
	s.t.Helper()
	var out struct{ KeyMetadata struct{ Arn string } }
	s.call("kms:DescribeKey", input{"KeyId": "alias/" + name}, &out)
	return out.KeyMetadata.Arn
}

func (s *side) setEnabled(enabled bool, keys ...string) {
	for _, name := range keys {
		s.cluster.SetEnabled(s.key(name), enabled)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
