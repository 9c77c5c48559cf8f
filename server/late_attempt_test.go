package server_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

// An enabler sends the attempts of one EnableKey call over HTTP.
type enabler struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	key     string
	header  http.Header
}

func withEnabler(t *testing.T, test func(e *enabler)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		c := testcluster.Start(t, testcluster.Options{Size: 3, Network: network})
		e := &enabler{c, t, network, c.NewKey(0), http.Header{"Amz-Sdk-Invocation-Id": {"one"}}}
		c.Must(0, "DisableKey", testkit.JSON{"KeyId": e.key})
		test(e)
	})
}

// attempt returns the status, or 0 after the timeout.
func (e *enabler) attempt(node int, timeout time.Duration) int {
	ctx, cancel := context.WithTimeout(e.t.Context(), timeout)
	defer cancel()
	body := fmt.Sprintf(`{"KeyId":%q}`, e.key)
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, e.Endpoint(node), strings.NewReader(body))
	request.Header = e.header.Clone()
	request.Header.Set("X-Amz-Target", "TrentService.EnableKey")
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	root := aws.Credentials{AccessKeyID: testkit.AccessKey, SecretAccessKey: testkit.RootSecret}
	if err := testsign.Sign(request, body, root, "kms", testkit.Region, time.Now()); err != nil {
		e.t.Fatal(err)
	}
	response, err := e.HTTPClient().Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (e *enabler) cutOff(node int) {
	for other := range e.Nodes {
		if other != node {
			e.network.Cut(memnet.Route{From: node, To: other}, memnet.Route{From: other, To: node})
		}
	}
}

func (e *enabler) wantDisabledAfterHealing() {
	e.network.Heal()
	time.Sleep(30 * time.Second)
	e.Ready()
	for i := range e.Nodes {
		if state := e.Must(i, "DescribeKey", testkit.JSON{"KeyId": e.key})["KeyMetadata"].(testkit.JSON)["KeyState"]; state != "Disabled" {
			e.t.Errorf("node %d: the key is %s", i, state)
		}
	}
}

// The first attempt waits in a partition while the retry succeeds elsewhere, and the key is disabled again.
func TestPartitionDoesNotUndoARevocation(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		afterLeader int // the node that is cut off
		timeout     time.Duration
	}{
		"a follower answers 500":     {1, time.Minute},
		"a follower's client leaves": {1, time.Second},
		"the leader's client leaves": {0, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withEnabler(t, func(e *enabler) {
				node, other := (e.Leader()+c.afterLeader)%3, (e.Leader()+2)%3
				e.Must(node, "DisableKey", testkit.JSON{"KeyId": e.key}) // opens its connection to the leader
				e.cutOff(node)
				if status := e.attempt(node, c.timeout); status == http.StatusOK {
					e.t.Fatal("the first attempt has succeeded")
				}
				e.Until("the retry succeeds", func() bool { return e.attempt(other, time.Minute) == http.StatusOK })
				e.Must(other, "DisableKey", testkit.JSON{"KeyId": e.key})
				e.wantDisabledAfterHealing()
			})
		})
	}
}

// Without an invocation ID nothing recognizes the attempt, so it must not be sent to the next leader.
func TestWriteIsNotResentForAClientThatHasGone(t *testing.T) {
	t.Parallel()
	withEnabler(t, func(e *enabler) {
		e.header = http.Header{}
		leader := e.Leader()
		e.cutOff(leader)
		if status := e.attempt(leader, 100*time.Millisecond); status != 0 {
			e.t.Fatalf("got the status %d", status)
		}
		e.Must((leader+1)%3, "DisableKey", testkit.JSON{"KeyId": e.key})
		e.wantDisabledAfterHealing()
		if records := e.records(leader); len(records) != 1 || !strings.Contains(records[0], `"errorCode":"KMSInternalException"`) {
			e.t.Errorf("the records of the attempt are %v, want one with an unknown outcome", records)
		}
	})
}

// records returns the lines of a node's audit log that are about EnableKey.
func (e *enabler) records(node int) (lines []string) {
	r := store.NewReader(e.Nodes[node].AuditDir, 0)
	defer r.Close()
	for line, _, err := r.Next(); err == nil; line, _, err = r.Next() {
		if strings.Contains(string(line), `"eventName":"EnableKey"`) {
			lines = append(lines, string(line))
		}
	}
	return lines
}
