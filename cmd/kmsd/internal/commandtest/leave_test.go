package commandtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A balancer is a network on which the address balancerAddress leads to the nodes in turn.
type balancer struct {
	peernet.Network
	mu    sync.Mutex
	nodes []string
	calls int
}

const balancerAddress = "127.0.0.1:443"

func (b *balancer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == balancerAddress {
		b.mu.Lock()
		address = b.nodes[b.calls%len(b.nodes)]
		b.calls++
		b.mu.Unlock()
	}
	return b.Network.Dial(ctx, address)
}

// A namedCluster has the nodes n0, n1 and so on, and an operator's workstation with a load balancer.
type namedCluster struct {
	*machine
	nodes    []*testNode
	balancer *balancer
}

// newNamedCluster starts a cluster. Each of flags is a further setting of the node with its index.
func newNamedCluster(t *testing.T, size int, flags ...string) *namedCluster {
	first := newSimulatedNode(t)
	first.init()
	first.asRoot()
	c := &namedCluster{machine: newMachine(t), balancer: &balancer{Network: first.host.Network}}
	for i := range size {
		n := first
		if i > 0 {
			n = first.neighbor()
			n.wantPrinted(n.join(strings.TrimSpace(first.ask("token", "create").out), first.clusterAddr), cli.ExitOK, "")
		}
		api := first.freeAddr()
		own := flags[min(i, len(flags)):min(i+1, len(flags))]
		n.serve(append([]string{"--name", fmt.Sprint("n", i), "--api-listen", api, "--api-advertise", api}, own...)...)
		c.nodes = append(c.nodes, n)
		c.balancer.nodes = append(c.balancer.nodes, api)
	}
	time.Sleep(time.Minute) // all become voters
	c.host.Network = c.balancer
	c.clock = first.clock
	c.useKey(first.created.AccessKeyID, first.created.SecretAccessKey)
	c.env["AWS_CA_BUNDLE"] = first.created.CAFile
	return c
}

func (c *namedCluster) want(code int, pattern, line string) {
	c.t.Helper()
	c.wantPrinted(c.run(strings.Fields(line)...), code, pattern)
}

// wantMembers checks the members, and that exactly they still have their keys.
func (c *namedCluster) wantMembers(want ...string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	var list admin.ListMembersResponse
	mustWork(c.t, json.Unmarshal([]byte(c.nodes[0].ask("members", "--json").out), &list))
	var listed, intact []string
	for _, m := range list.Members {
		listed = append(listed, m.Name)
	}
	slices.Sort(listed)
	for i, n := range c.nodes {
		if _, err := os.Stat(filepath.Join(n.data, "seal")); err == nil {
			intact = append(intact, fmt.Sprint("n", i))
		}
	}
	if !slices.Equal(listed, want) || !slices.Equal(intact, want) {
		c.t.Fatalf("the members are %q, and %q have keys; want %q", listed, intact, want)
	}
}

func TestLeaveErasesOnlyTheNodeThatWasMeant(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 4, slices.Repeat([]string{networkCustody}, 4)...)
		const shared = " --endpoint https://" + balancerAddress
		url := func(i int) string { return "https://" + c.nodes[i].api }
		data := func(i int) string { return " --data " + c.nodes[i].data }

		for range c.nodes {
			c.want(cli.ExitUsage, "load balancer could choose.*kmsd leave NAME", "leave --yes"+shared)
		}
		c.want(cli.ExitRefused, `no member has .* "n9"`, "leave n9 --yes"+shared)
		c.want(cli.ExitRefused, "No node has left.* lead to n2 at", "leave n2 --yes --endpoint "+url(1))
		c.want(cli.ExitUsage, "is not the node in", "leave n2 --yes"+data(1))
		c.want(cli.ExitUsage, "--endpoint leads to another node, n1", "leave --yes --endpoint "+url(1)+data(2))
		c.want(cli.ExitUsage, "Node n2 at "+c.nodes[2].clusterAddr+".*not confirmed", "leave n2"+shared)
		c.want(cli.ExitUsage, "member n2 at "+c.nodes[2].clusterAddr+" is running.*not confirmed", "remove-peer n2"+shared)
		c.env["KMSD_ENDPOINT"] = url(1)
		c.want(cli.ExitUsage, "KMSD_ENDPOINT leads to another node, n1", "leave --yes"+data(2))
		c.wantMembers("n0", "n1", "n2", "n3")

		c.want(cli.ExitOK, "Node n1 at .* has left", "leave --yes"+data(1))
		delete(c.env, "KMSD_ENDPOINT")
		c.wantMembers("n0", "n2", "n3")
		c.balancer.nodes = slices.Delete(c.balancer.nodes, 1, 2)
		c.balancer.calls = 1 // the first call to leave reaches n0
		c.want(cli.ExitOK, "Node n3 at .* has left", "leave n3 --yes"+shared)
		c.wantMembers("n0", "n2")
		c.want(cli.ExitOK, "Node n2 at .* has left", "leave --yes --endpoint "+url(2))
		c.wantMembers("n0")
	})
}

func TestDataAndEndpointMustAgree(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 2, networkCustody, networkCustody)
		own, peer := "https://"+c.nodes[0].api, "https://"+c.nodes[1].api
		data := " --data " + c.nodes[0].data
		stranger := c.nodes[0].neighbor()
		stranger.init()

		c.want(cli.ExitOK, "Name +n0", "status --endpoint "+own+data)
		c.want(cli.ExitUsage, "leads to another node", "status --endpoint "+peer+data)
		c.want(cli.ExitOK, "kmsd1", "token create --endpoint "+peer+data)
		c.want(cli.ExitOK, "kmsd1", "token create --endpoint "+peer+" --data "+t.TempDir())
		c.want(cli.ExitUsage, "leads to another cluster", "members --endpoint "+peer+" --data "+stranger.data)

		c.env["KMSD_ENDPOINT"] = own
		c.want(cli.ExitOK, "kmsd1", "token create"+data)
		c.env["KMSD_ENDPOINT"] = peer
		c.want(cli.ExitOK, "not the endpoint from KMSD_ENDPOINT.*Name +n0", "status"+data)
		c.want(cli.ExitOK, "Name +n1", "status --config "+c.nodes[0].config)
		for _, endpoints := range []string{peer, own + "," + peer} {
			c.env["KMSD_ENDPOINT"] = endpoints
			c.want(cli.ExitUsage, "KMSD_ENDPOINT leads to another node", "config set throttle=aws"+data)
		}
		c.want(cli.ExitUsage, "may lead to another node", "config set throttle=aws --data "+t.TempDir())
		c.env["KMSD_ENDPOINT"] = peer
		c.want(cli.ExitOK, `"name":"n1"`, "audit verify --members --json"+data) // n0's log, whichever node answers
		c.env["KMSD_ENDPOINT"] = "https://" + c.nodes[0].freeAddr()
		c.want(cli.ExitFailed, "may lead to another node", "config set throttle=aws"+data)
		c.want(cli.ExitOK, "throttle +off", "config get"+data)

		delete(c.env, "KMSD_ENDPOINT")
		profile := fmt.Sprintf("[profile p]\nendpoint_url=%s\naws_access_key_id=%s\naws_secret_access_key=%s\n",
			peer, c.env["AWS_ACCESS_KEY_ID"], c.env["AWS_SECRET_ACCESS_KEY"])
		c.env["AWS_CONFIG_FILE"] = testtext.WriteBytes(t, []byte(profile))
		c.env["KMSD_DATA"] = c.nodes[0].data
		c.want(cli.ExitOK, "using the local node", "rotate-ca --profile p")
		c.want(cli.ExitUsage, "--profile names an endpoint", "leave --yes --profile p")
		c.want(cli.ExitOK, "using the local node.*Name +n0", "status --profile p")
		c.env["KMSD_DATA"] = stranger.data
		c.want(cli.ExitUsage, "--profile names an endpoint", "rotate-ca --profile p")
		c.want(cli.ExitUsage, "--profile names an endpoint", "members --profile p")
	})
}
