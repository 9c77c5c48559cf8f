package target

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// identifyTimeout bounds the call that asks an endpoint which node it leads to.
const identifyTimeout = 15 * time.Second

// refuseUnusedEndpoint refuses a typed --endpoint that the command would not call.
func (a *Admin) refuseUnusedEndpoint() error {
	if a.reach.Has(Offline) && a.flags.typed["endpoint"] && a.HasEndpoint() {
		return cli.Usagef("with these arguments the command only reads files, so it would not call --endpoint: leave that flag out, or see --help")
	}
	return nil
}

// refuseUnusedProfile keeps a command from using the local node when the user meant another cluster. It refuses
// a typed --profile whose endpoint and credentials would both be ignored.
func (a *Admin) refuseUnusedProfile(ctx context.Context, std *cli.Streams) error {
	typed := a.flags.typed
	ignoresProfile := a.reach.Has(Unsigned) && (!a.reach.Has(Offline) || a.reach.Has(StaysLocal))
	namesLocal := typed["data"] || typed["config"] || typed["dir"] || typed["audit-dir"]
	if !ignoresProfile || namesLocal || a.Profile == "" || a.HasEndpoint() || !HasNode(std, a.Data) {
		return nil
	}
	client, err := a.Resolve(std)
	if err != nil || !client.UsesProfileEndpoint() {
		return err
	}
	url := client.Target().Endpoints[0]
	if a.isHarmlessProfile(ctx, std, url) {
		return nil
	}
	advice := "For the local node, leave out --profile"
	if !a.reach.Has(Offline) {
		advice += ". For that endpoint, add: --endpoint " + safetext.ShellWord(url)
	}
	return cli.Usagef("--profile names an endpoint, but this command would use the local node in %s\n%s", a.Data, advice)
}

// isHarmlessProfile reports whether a profile's URL leads to the local node's cluster. A change or a
// verification needs proof of that. A read does not, because it must work during an outage.
func (a *Admin) isHarmlessProfile(ctx context.Context, std *cli.Streams, url string) bool {
	needsProof := a.reach.Has(Changes) || a.reach.Has(Offline)
	local, err := readIdentity(a.Data)
	if err != nil {
		return !needsProof
	}
	remote, err := a.statusAt(ctx, std, url)
	switch {
	case err != nil:
		return !needsProof
	case needsProof:
		return a.isSameTarget(local, remote)
	}
	return remote.ClusterID == local.ClusterID
}

// settleData decides between a typed --data and an endpoint, and returns a note if it drops the endpoint.
func (a *Admin) settleData(ctx context.Context, std *cli.Streams) (note string, err error) {
	switch {
	case !a.flags.typed["data"] || !a.HasEndpoint() || a.reach.Has(LocatesFiles) || a.reach.Has(Offline):
		return "", nil
	case a.flags.typed["endpoint"]:
		return "", a.refuseOtherTarget(ctx, std)
	case a.reach.Has(Changes):
		return "", a.requireSameNode(ctx, std)
	}
	a.Endpoint = nil
	return localNote(a.Data, "KMSD_ENDPOINT"), nil
}

// requireSameNode lets a change proceed only if KMSD_ENDPOINT is known to lead to the node in --data.
func (a *Admin) requireSameNode(ctx context.Context, std *cli.Streams) error {
	const advice = "Unset KMSD_ENDPOINT, or leave out --data"
	local, err := readIdentity(a.Data)
	if err != nil {
		return cli.Usagef("KMSD_ENDPOINT is set, and may lead to another node than --data: %w\n%s", err, advice)
	}
	for _, url := range a.Endpoint {
		remote, err := a.statusAt(ctx, std, url)
		if err != nil {
			return fmt.Errorf("KMSD_ENDPOINT is set, and may lead to another node than --data: %w\n%s", err, advice)
		}
		if remote.NodeID != local.NodeID {
			return cli.Usagef("--data names the node in %s, but KMSD_ENDPOINT leads to %s\n%s", a.Data, describeOther(local, remote), advice)
		}
	}
	a.dataNode = local.NodeID
	return nil
}

// refuseOtherTarget refuses --data if a typed --endpoint is known to lead elsewhere. Otherwise it is harmless.
func (a *Admin) refuseOtherTarget(ctx context.Context, std *cli.Streams) error {
	local, err := readIdentity(a.Data)
	if err != nil && a.reach.Has(Node|Changes) && len(a.Endpoint) == 1 { // connect refuses several
		return cli.Usagef("--endpoint may lead to another node than --data: %w\nLeave out one of them", err)
	}
	if err != nil {
		return nil // the flag names no node that this user could have meant
	}
	a.dataNode = local.NodeID
	remote, err := a.statusAt(ctx, std, a.Endpoint[0])
	if err != nil || a.isSameTarget(local, remote) {
		return nil // after an error: the command may not need that permission, and reports any other cause itself
	}
	return cli.Usagef("--data names the node in %s, but --endpoint leads to %s\nLeave out one of them", a.Data, describeOther(local, remote))
}

// isSameTarget reports whether the command has the same effect on both nodes.
func (a *Admin) isSameTarget(local identity, remote *admin.GetStatusResponse) bool {
	if a.reach.Has(Node) {
		return remote.NodeID == local.NodeID
	}
	return remote.ClusterID == local.ClusterID
}

// DataNode returns the ID of the node that --data names in a command that calls an endpoint, or "".
func (a *Admin) DataNode() string { return a.dataNode }

// LocalNode returns the ID of the node in the data directory, or "" if that cannot be read.
func (a *Admin) LocalNode() string {
	local, _ := readIdentity(a.Data) // the ID is then empty
	return local.NodeID
}

func (a *Admin) statusAt(ctx context.Context, std *cli.Streams, url string) (*admin.GetStatusResponse, error) {
	one := *a
	one.Endpoint = []string{url}
	one.reach = Node
	client, err := one.ClientWithTimeout(std, identifyTimeout)
	if err != nil {
		return nil, err
	}
	return client.Do(ctx, admin.GetStatus, nil)
}

func describeOther(local identity, remote *admin.GetStatusResponse) string {
	if remote.ClusterID != local.ClusterID {
		return "another cluster"
	}
	return safetext.Line(strings.TrimSpace("another node, "+remote.Name) + " (" + remote.NodeID + ")")
}

// An identity says which node a data directory belongs to, even if that node is stopped. It is a part of nodeFile.
type identity struct {
	ClusterID string `json:"clusterId"`
	NodeID    string `json:"nodeId"`
}

func readIdentity(dataDir string) (id identity, err error) {
	text, err := bounded.ReadFile(filepath.Join(dataDir, nodeFile), bounded.DefaultLimit)
	if err != nil {
		return id, err
	}
	err = json.Unmarshal(text, &id)
	return id, err
}
