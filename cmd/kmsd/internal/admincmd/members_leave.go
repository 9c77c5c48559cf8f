package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// leaveTimeout is enough for a node that leaves after the longest drain.
	leaveTimeout = config.MaxDrain + 70*time.Second
	// leaveAttempts limits the calls through a load balancer, which the other nodes refuse.
	leaveAttempts = 15
)

// Leave is "kmsd leave".
type Leave struct {
	target.Admin
	cli.Confirmation
	Node  string `arg:"" optional:"" help:"The node's name, address or ID, as shown by kmsd members. It is required with an endpoint that is not the node's own API address."`
	Force bool   `help:"Leave even if the remaining members would lose quorum, if this is the last member, or if its disk has writes that the cluster lacks. All keys may be lost."`
}

// Reach implements target.Command.
func (*Leave) Reach() target.Reach { return target.Node | target.Changes | target.Unsigned }

// Run makes the node leave its cluster.
func (c *Leave) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.ClientWithTimeout(std, leaveTimeout)
	if err != nil {
		return err
	}
	answering, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return err
	}
	members := listMembers(ctx, client)
	id, err := c.choose(answering, members)
	if err != nil {
		return err
	}
	node := members.describe(id)
	if members.err != nil && id == answering.NodeID {
		node = describeMember(&admin.Member{MemberID: id, Name: answering.Name})
	}
	what := fmt.Sprintf("Node %s will permanently leave cluster %s. Its keys and its Raft log will be erased, and the server will exit.", node, answering.ClusterID)
	fmt.Fprint(std.Err, removalWarnings(members.all, id))
	if err := c.Ask(std, what); err != nil {
		return err
	}
	if err := c.leave(ctx, client, id, node); err != nil {
		return err
	}
	return c.Done(std, &admin.LeaveClusterResponse{}, "Node "+node+" has left the cluster.")
}

// choose returns the ID of the node that the operator means. Which node answers at an endpoint does not show
// that, because a load balancer may have chosen it.
func (c *Leave) choose(answering *admin.GetStatusResponse, members memberList) (string, error) {
	local := c.DataNode()
	if !c.HasEndpoint() {
		local = answering.NodeID
	}
	if c.Node != "" {
		id, err := members.find(c.Node)
		if err == nil && local != "" && id != local {
			return "", cli.Usagef("%q is not the node in %s: run the command on that node", c.Node, c.Data)
		}
		return id, err
	}
	switch {
	case local != "":
		return local, nil
	case members.err != nil:
		return "", fmt.Errorf("checking that the endpoint leads only to one node: %w\nName the node by its ID: kmsd leave ID", members.err)
	case leadsOnlyTo(c.Endpoint[0], members.all, answering.NodeID):
		return answering.NodeID, nil
	}
	return "", cli.Usagef("the endpoint is not one node's own API address, so a load balancer could choose the node to erase\n" +
		"Add the node's name, as shown by kmsd members: kmsd leave NAME")
}

// leadsOnlyTo reports whether an endpoint is an address of the member's API, and of no other member's.
func leadsOnlyTo(endpoint string, members []admin.Member, id string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	var reached []string
	for _, m := range members {
		apiHost, apiPort, _ := net.SplitHostPort(m.APIAddress)
		clusterHost, _, _ := net.SplitHostPort(m.Address)
		isOwnHost := strings.EqualFold(u.Hostname(), apiHost) || strings.EqualFold(u.Hostname(), clusterHost)
		if (isOwnHost && port == apiPort) || len(members) == 1 {
			reached = append(reached, m.MemberID)
		}
	}
	return slices.Equal(reached, []string{id})
}

// leave sends the call until it reaches the node. It carries the ID, so any other node refuses it as invalid.
func (c *Leave) leave(ctx context.Context, client *adminclient.Client, id, node string) (err error) {
	for range leaveAttempts {
		_, err = client.Do(ctx, admin.LeaveCluster, &admin.LeaveClusterRequest{MemberID: &id, Force: &c.Force})
		refusal, ok := errors.AsType[*adminclient.Error](err)
		if !ok || refusal.Code != awstypes.CodeValidation || !c.HasEndpoint() {
			return err
		}
	}
	return fmt.Errorf("%w\nNo node has left, because the endpoint did not lead to %s. Pass that node's own URL as --endpoint, or run the command there", err, node)
}
