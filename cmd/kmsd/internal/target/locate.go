package target

import (
	"context"
	"path/filepath"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// A flagSet records which of a command's flags and arguments the user has set.
type flagSet struct {
	typed map[string]bool // on the command line
	given map[string]bool // there, or in the configuration file
}

func flagsOf(parsed *kong.Context) flagSet {
	s := flagSet{typed: map[string]bool{}, given: map[string]bool{}}
	for _, p := range parsed.Path {
		name := ""
		if p.Flag != nil {
			name = p.Flag.Name
		} else if p.Positional != nil {
			name = p.Positional.Name
		}
		s.given[name] = true
		s.typed[name] = s.typed[name] || !p.Resolved
	}
	return s
}

func (a *Admin) prepare(ctx context.Context, std *cli.Streams, parsed *kong.Context) (*Admin, error) {
	a.reach = selected(parsed).(Command).Reach()
	a.flags = flagsOf(parsed)
	if err := a.refuseUnusedEndpoint(); err != nil {
		return a, err
	}
	note, err := a.settleData(ctx, std)
	if note == "" && err == nil {
		note, err = a.locate(std)
	}
	if err == nil {
		err = a.refuseUnusedProfile(ctx, std)
	}
	if err != nil {
		return a, err
	}
	return a, printNote(std, note)
}

func printNote(std *cli.Streams, note string) error {
	if note == "" {
		return nil
	}
	return safetext.Fprintf(std.Err, "kmsd: %s\n", note)
}

func localNote(dataDir, endpointFrom string) string {
	return "using the local node in " + dataDir + ", not the endpoint from " + endpointFrom + "; --endpoint selects another node"
}

// locate decides between the admin socket and the endpoint of the AWS configuration or the login. If it has
// chosen one over the other, it returns a note for the user.
func (a *Admin) locate(std *cli.Streams) (note string, err error) {
	var mayFollow bool
	if !a.namesNode(std) {
		mayFollow, a.useLogin = a.fallbacks(std)
	}
	client, err := a.Resolve(std)
	if err != nil && (mayFollow || a.Profile != "") {
		return "", err
	} else if err != nil {
		return "", nil // the command may need nothing from the AWS configuration
	}
	configured := client.Target()
	mayFollow = mayFollow || configured.Login == kmsclient.LoginUsed
	a.loginUnused = mayFollow && configured.Login != kmsclient.LoginIrrelevant
	switch {
	case a.HasEndpoint() || len(configured.Endpoints) == 0 || a.flags.given["dir"] || a.reach.Has(NeedsURL):
		// There is no choice to make or report: the command has its endpoint, AWS's configuration has none,
		// --dir names files, or the command will ask for --endpoint itself.
	case mayFollow && a.reach.Has(Node):
		a.Endpoint = configured.Endpoints[:1]
	case mayFollow:
		a.Endpoint = configured.Endpoints
		if HasNode(std, a.Data) {
			return "using your login at " + a.Endpoint[0] + "; --data selects the local node", nil
		}
	case HasNode(std, a.Data):
		return localNote(a.Data, configured.EndpointsFrom), nil
	default:
		a.ignored = configured.EndpointsFrom
	}
	return "", nil
}

// namesNode reports whether a flag or one of kmsd's own variables selects an endpoint or a directory.
func (a *Admin) namesNode(std *cli.Streams) bool {
	given := a.flags.given
	hasFlag := given["data"] || given["endpoint"] || given["dir"] || given["audit-dir"]
	return hasFlag || a.HasEndpoint() || a.Config+std.Getenv("KMSD_DATA")+std.Getenv("KMSD_AUDIT_DIR") != ""
}

// fallbacks reports whether a command that names no node may use the AWS configuration's endpoint, and the login.
func (a *Admin) fallbacks(std *cli.Streams) (endpoint, login bool) {
	hasNode := HasNode(std, a.Data)
	switch {
	case a.ignoresLogin():
		return false, false // a leftover variable must never decide which cluster an operator changes
	case !a.reach.Has(Unsigned):
		return !hasNode, true // the login applies only if there are no other credentials
	case hasNode:
		return false, false
	case a.reach.Has(Account) || !std.CanSee(filepath.Join(a.Data, ownersocket.AdminName)):
		return true, true
	}
	// A socket without a node is that of kmsd dev. A login must not redirect the scripts that call it.
	return !a.reach.Has(LocatesFiles), false
}

// nodeFile has the identity of the node in a data directory.
const nodeFile = "node.json"

// HasNode reports whether a node is set up in a data directory. That the directory exists is not enough:
// the package also creates it on a workstation, where a user cannot see that it is empty.
func HasNode(std *cli.Streams, dataDir string) bool {
	if std.CanSee(filepath.Join(dataDir, nodeFile)) {
		return true
	}
	return std.Exists(dataDir) && std.Exists("/etc/kmsd/kmsd.yaml")
}
