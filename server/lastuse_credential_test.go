package server_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/test/kit/testsign"
)

// query makes one signed call of the query protocol through a node and returns the
// answer's status and text; 0 when the connection failed.
func (c *testCluster) query(i int, who aws.Credentials, service, region string, params ...string) (int, string) {
	c.t.Helper()
	form := url.Values{"Version": {map[string]string{"iam": "2010-05-08", "sts": "2011-06-15"}[service]}, "Action": {params[0]}}
	for n := 1; n < len(params); n += 2 {
		form.Set(params[n], params[n+1])
	}
	body := form.Encode()
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.Endpoint(i)+"/", strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	if err := testsign.Sign(r, body, who, service, region, time.Now()); err != nil {
		c.t.Fatal(err)
	}
	r.Close = true
	answer, err := c.HTTPClient().Do(r)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, ""
	}
	return answer.StatusCode, string(text)
}

// mustQuery is query for a call that must return the given status. It retries while the node is
// unavailable.
func (c *testCluster) mustQuery(i int, status int, who aws.Credentials, service, region string, params ...string) string {
	c.t.Helper()
	var text string
	c.Until(params[0], func() bool {
		got, answer := c.query(i, who, service, region, params...)
		text = answer
		if got != status && got != 0 && got < 500 {
			c.t.Fatalf("%s: got %d %s", params[0], got, answer)
		}
		return got == status
	})
	return text
}

// element returns the text of the first element with the given name in a response, or "" if there
// is none.
func element(answer, name string) string {
	_, rest, _ := strings.Cut(answer, "<"+name+">")
	text, _, closed := strings.Cut(rest, "</"+name+">")
	if !closed {
		return ""
	}
	return text
}

// createUser creates a user with an access key, and a role that trusts the user.
func (c *testCluster) createUser() (alice aws.Credentials) {
	c.t.Helper()
	const i = 0
	c.mustQuery(i, 200, root, "iam", "us-east-1", "CreateUser", "UserName", "alice")
	made := c.mustQuery(i, 200, root, "iam", "us-east-1", "CreateAccessKey", "UserName", "alice")
	c.mustQuery(i, 200, root, "iam", "us-east-1", "CreateRole", "RoleName", "App", "AssumeRolePolicyDocument",
		`{"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:user/alice"},"Action":"sts:AssumeRole"}}`)
	return aws.Credentials{AccessKeyID: element(made, "AccessKeyId"), SecretAccessKey: element(made, "SecretAccessKey")}
}

// A request that an access key or a role session signs shows as its last use immediately on the
// node that served it, and on all nodes after one reporting interval. A request whose signature
// does not verify does not count as a use.
func TestLastSignedReachesEveryNode(t *testing.T) {
	t.Parallel()
	runReporting(t, 100*time.Millisecond, func(t *testing.T, c *testCluster) {
		alice := c.createUser()
		forged := alice
		forged.SecretAccessKey = strings.Repeat("x", 40)
		began := time.Now().UTC().Truncate(time.Second)

		shown := func(i int, action string, params ...string) string {
			_, answer := c.query(i, root, "iam", "us-east-1", append([]string{action}, params...)...)
			date, err := time.Parse(time.RFC3339, element(answer, "LastUsedDate"))
			if err == nil && (date.Before(began) || date.After(time.Now())) {
				t.Errorf("%s on %v is outside this test", action, date)
			}
			return element(answer, "ServiceName") + " " + element(answer, "Region")
		}
		const unused = "N/A N/A"
		key := func(i int) string { return shown(i, "GetAccessKeyLastUsed", "AccessKeyId", alice.AccessKeyID) }
		role := func(i int) string { return shown(i, "GetRole", "RoleName", "App") }
		everywhere := func(of func(int) string, want string) {
			t.Helper()
			for i := range c.Nodes {
				c.Until(want+" on every node", func() bool { return of(i) == want })
			}
		}

		everywhere(key, unused)
		everywhere(role, " ")
		for i := range c.Nodes {
			c.mustQuery(i, 403, forged, "sts", "eu-west-1", "GetCallerIdentity")
			c.Until("still no use", func() bool { return key(i) == unused })
		}
		for i, region := range []string{"eu-west-1", "eu-west-2", "eu-west-3"} {
			c.mustQuery(i, 200, alice, "sts", region, "GetCallerIdentity")
			everywhere(key, "sts "+region)
			c.mustQuery(i, 403, forged, "sts", "us-west-1", "GetCallerIdentity")
			c.Until("the last valid use", func() bool { return key(i) == "sts "+region })
			c.mustQuery(i, 403, alice, "iam", "us-east-1", "GetUser", "UserName", "alice")
			everywhere(key, "iam us-east-1")
		}

		made := c.mustQuery(1, 200, alice, "sts", "eu-west-1", "AssumeRole", "RoleArn", "arn:aws:iam::111122223333:role/App", "RoleSessionName", "ci")
		session := aws.Credentials{AccessKeyID: element(made, "AccessKeyId"), SecretAccessKey: element(made, "SecretAccessKey"), SessionToken: element(made, "SessionToken")}
		everywhere(key, "sts eu-west-1")
		everywhere(role, " ")
		c.mustQuery(2, 200, session, "sts", "ap-south-1", "GetCallerIdentity")
		everywhere(role, " ap-south-1")
		c.mustQuery(0, 403, session, "iam", "us-east-1", "ListRoles")
		everywhere(role, " us-east-1")
		everywhere(key, "sts eu-west-1")
	})
}
