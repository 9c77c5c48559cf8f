//go:build unix

package commands

import (
	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
)

// configCmd groups the commands on settings. check prints the node's settings; get and set read and
// change the cluster's settings through a node.
type configCmd struct {
	Get   admincmd.ConfigGet  `cmd:"" effect:"reads" help:"Print the cluster's settings." example:"kmsd config get --endpoint https://kms.example.com"`
	Set   admincmd.ConfigSet  `cmd:"" effect:"changes" help:"Change cluster settings, which apply to all nodes. A list or a file replaces the whole current list, so the command asks if it leaves out an entry." example:"kmsd config set throttle=aws regions=us-east-1,eu-central-1"`
	Check nodecmd.ConfigCheck `cmd:"" effect:"reads" help:"Validate the node's configuration and print the effective settings in configuration file format. The exit code is 0 if the server would accept the configuration, and 2 if not. It is 1 if a seal cannot unseal the node in the data directory, its files cannot be used, login to a token in hsm.clusters fails, backup.dir is not writable, or an audit target does not accept records." example:"kmsd config check --config /etc/kmsd/kmsd.yaml"`
}
