package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// regionKeys is the MultiRegionConfiguration of a key. It is empty for a single-Region key.
type regionKeys struct {
	PrimaryKey  struct{ ARN string }
	ReplicaKeys []struct{ ARN string }
}

// replicas returns the ARNs of the same key in other Regions, including the primary.
func (k *key) replicas() []string {
	arns := []string{k.regions.PrimaryKey.ARN}
	for _, r := range k.regions.ReplicaKeys {
		arns = append(arns, r.ARN)
	}
	return slices.DeleteFunc(arns, func(arn string) bool { return arn == "" || arn == k.ARN })
}

// A replica is the same key in another Region, where it has its own state.
type replica struct {
	ARN     string `json:"arn"`
	Primary bool   `json:"primary"`
	State   string `json:"keyState"`
	// Disable is the command that stops the replica. It is empty if that is known not to work.
	Disable string `json:"disableCommand,omitempty"`
}

func (r replica) String() string {
	if r.Primary {
		return fmt.Sprintf("%s (primary, %s)", r.ARN, r.State)
	}
	return fmt.Sprintf("%s (%s)", r.ARN, r.State)
}

func (d *details) findReplicas(ctx context.Context) {
	d.Replicas.Items = []replica{}
	for _, arn := range d.replicas() {
		r := replica{ARN: arn, Primary: arn == d.regions.PrimaryKey.ARN, State: "Unknown"}
		other, err := describe(ctx, d.client, arn)
		if !d.Replicas.failed(err) {
			r.State = other.State
		}
		stopped := r.State == "Disabled" || strings.HasPrefix(r.State, "Pending")
		if !stopped {
			r.Disable = "kmsd key disable " + safetext.ShellWord(arn)
		}
		d.Replicas.Items = append(d.Replicas.Items, r)
	}
}

// warnOfReplicas names the replicas that keep working when the key is stopped.
func (d *details) warnOfReplicas(std *cli.Streams) {
	for _, r := range d.Replicas.Items {
		if r.Disable != "" {
			_ = safetext.Fprintf(std.Err, "kmsd: warning: this does not stop the same key in another Region: %s\n  To stop it too: %s\n", r, r.Disable+std.Target)
		}
	}
}
