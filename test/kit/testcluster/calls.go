package testcluster

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/apis"
)

// Endpoint returns the URL of node i's API. It changes when the node is restarted.
func (c *Cluster) Endpoint(i int) string {
	return "http://" + c.Nodes[i].Server.Config().APIListeners[0].Addr().String()
}

// HTTPClient returns a client that can reach the endpoints.
func (c *Cluster) HTTPClient() *http.Client { return c.httpClient }

// Must is like Do, but fails the test unless the call succeeds.
func (c *Cluster) Must(i int, op string, body testkit.JSON) testkit.JSON {
	c.t.Helper()
	out, refusal := c.Do(i, op, body)
	if refusal != nil {
		c.t.Fatalf("%s: %v", op, refusal)
	}
	return out
}

// Do makes a KMS call as the operator account's root user through node i. Like the SDKs, it retries with the
// same invocation ID if the call had no effect or its outcome is unknown. It returns the response
// object (nil for an empty body) or the error. It is safe for concurrent use.
func (c *Cluster) Do(i int, op string, body testkit.JSON) (out testkit.JSON, refusal *awstypes.Error) {
	return c.DoAs(i, testkit.Root, op, body)
}

// DoAs is like Do, but makes the call as who.
func (c *Cluster) DoAs(i int, who testkit.Caller, op string, body testkit.JSON) (out testkit.JSON, refusal *awstypes.Error) {
	return c.DoIn(i, who, "kms", op, body)
}

// DoIn is like DoAs, for an operation of any service.
func (c *Cluster) DoIn(i int, who testkit.Caller, serviceName, op string, body testkit.JSON) (out testkit.JSON, refusal *awstypes.Error) {
	text, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	var raw []byte
	invocation := service.NewUUID()
	answered := testkit.Eventually(func() bool {
		raw, err = c.call(c.Nodes[i], who, serviceName, op, text, invocation)
		refusal, _ = awstypes.AsError(err)
		return err == nil || apis.Served.Describe(serviceName).ErrorInfo(refusal.Code).Fault == awstypes.FaultClient
	})
	switch {
	case err != nil:
		if !answered {
			c.t.Errorf("%s timed out: %v", op, err)
		}
		return nil, refusal
	case len(raw) > 0 && json.Unmarshal(raw, &out) != nil:
		c.t.Errorf("%s returned %q", op, raw)
	}
	return out, nil
}

// Try is like Do, but makes only one attempt and discards the response.
func (c *Cluster) Try(i int, op string, body testkit.JSON) error {
	text, err := json.Marshal(body)
	if err == nil {
		_, err = c.call(c.Nodes[i], testkit.Root, "kms", op, text, service.NewUUID())
	}
	return err
}

func (c *Cluster) call(n *Node, who testkit.Caller, serviceName, op string, body []byte, invocation string) ([]byte, error) {
	session, err := n.Service.Open(c.t.Context())
	if err != nil {
		return nil, err
	}
	_, principal, ok := session.Secret(who.AccessKey, who.Token)
	if !ok {
		return nil, awstypes.ErrUnavailable
	}
	return session.Do(c.t.Context(), &service.Call{
		Service: serviceName, Operation: op, Body: body, Region: who.Region, Principal: principal, SessionToken: who.Token,
		Source: testkit.Source, RequestID: service.NewUUID(), InvocationID: invocation,
	})
}

// Apply proposes a command directly on the leader, bypassing the services.
func (c *Cluster) Apply(args fsm.Args) {
	c.t.Helper()
	var key fsm.ReqKey
	rand.Read(key[:])
	cmd, err := fsm.NewCommand(key, fsm.Meta{Time: time.Now().UnixMilli()}, args)
	check(c.t, err)
	c.Until("a command is applied", func() bool {
		result, _, err := c.Nodes[c.Leader()].Propose(c.t.Context(), cmd)
		if err == nil && (result.Err != nil || result.Conflict || result.Fatal != nil) {
			c.t.Fatalf("applying %T: %+v", args, result)
		}
		return err == nil
	})
}

// NewKey creates a key through node i and returns its ID.
func (c *Cluster) NewKey(i int) string {
	c.t.Helper()
	return c.Must(i, "CreateKey", testkit.JSON{})["KeyMetadata"].(testkit.JSON)["KeyId"].(string)
}
