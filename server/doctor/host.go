package doctor

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// The ways in which a node runs.
const (
	InService = "" // the package's systemd unit
	InPod     = "pod"
	InDev     = "dev"
)

// A Host describes how a node is installed, so that advice can name the right commands and paths.
type Host struct {
	Runs   string `json:"runs,omitempty"`
	Name   string `json:"name,omitempty"`
	Data   string `json:"data,omitempty"`
	Config string `json:"config,omitempty"`
	// SealFile is the key file of a file seal, and TPMFile the encrypted credential of a TPM seal.
	SealFile string `json:"sealFile,omitempty"`
	TPMFile  string `json:"tpmFile,omitempty"`
	// SealSecret is the Kubernetes Secret from which a pod copies SealFile.
	SealSecret string `json:"sealSecret,omitempty"`
}

// RunsIn tells a command whether it runs in one of the chart's pods.
func RunsIn(getenv func(string) string) string {
	if filepath.IsAbs(getenv("KMSD_POD_TOKEN_FILE")) {
		return InPod
	}
	return InService
}

// NoFix takes the place of a fix that kmsd dev cannot follow. Only JSON shows it.
const NoFix = "# none for kmsd dev, which loses its keys in a restart unless it has --data"

// helmUpgrade changes the settings or the release of pods.
const helmUpgrade = "helm upgrade RELEASE CHART --reuse-values --values VALUES-FILE"

var (
	// needsService matches the fixes that work only beside the systemd unit.
	needsService = lazyre.New(`systemctl|journalctl|sudoedit|apt-get|kmsd setup|sudo -u kmsd|sudo --preserve-env|^ssh `)
	// changesSettings matches those among them that change the settings or the release.
	changesSettings = lazyre.New(`^sudoedit /etc/kmsd|systemctl edit|hold\.conf|apt-get`)
)

// Fit adapts a fix, which is written for the package, to this host.
func (h Host) Fit(fix string) string {
	switch {
	case h.Runs == InPod:
		return h.fitPod(fix)
	case h.Runs == InDev && needsService.MatchString(fix):
		return NoFix
	}
	return strings.NewReplacer(
		" "+DefaultConfig, " "+safetext.ShellWord(cmp.Or(h.Config, DefaultConfig)),
		"compare "+safetext.ShellQuote(DefaultData), "compare "+safetext.ShellQuote(cmp.Or(h.Data, DefaultData)),
	).Replace(fix)
}

func (h Host) fitPod(fix string) string {
	switch {
	case fix == ShowLog:
		return "kubectl logs " + h.pod()
	case fix == FixRestart:
		return "kubectl delete pod " + h.pod()
	case fix == RunOnNode:
		return "kubectl exec POD -- kmsd doctor"
	case changesSettings.MatchString(fix):
		return helmUpgrade
	case strings.HasPrefix(fix, "ssh "), fix == FixStart:
		return "kubectl get pods --output wide"
	case needsService.MatchString(fix):
		return h.inPod("doctor")
	}
	if args, ok := strings.CutPrefix(fix, "sudo kmsd "); ok {
		return h.inPod(strings.ReplaceAll(args, withConfig, ""))
	}
	return fix
}

func (h Host) pod() string { return safetext.ShellWord(cmp.Or(h.Name, "POD")) }

func (h Host) inPod(args string) string { return "kubectl exec -i " + h.pod() + " -- kmsd " + args }

// AsRoot returns a kmsd command that starts as root, and switches to the node's user where it has to.
func (h Host) AsRoot(args string) string { return h.command("sudo ", args) }

// AsNode returns a kmsd command that needs the node's socket or its files. One that may open the node's seal
// or bucket needs AsRoot, because only root can read the service's variables and its TPM credential.
func (h Host) AsNode(args string) string { return h.command("sudo -u kmsd ", args) }

// AsCustodian is AsRoot for a custody command, which would sign with a pod's credentials for its seal or its bucket.
func (h Host) AsCustodian(args string) string {
	if h.Runs == InPod {
		args += " --no-sign-request"
	}
	return h.AsRoot(args)
}

// AsOperator is AsRoot for a command that also needs the operator's credentials.
func (h Host) AsOperator(args string) string { return h.command(withCredentials, args) }

func (h Host) command(prefix, args string) string {
	switch {
	case h.Runs == InPod:
		return h.inPod(args)
	case h.Config != "":
		args += " --config " + safetext.ShellWord(h.Config)
	case h.Data != "" && h.Data != DefaultData:
		args += " --data " + safetext.ShellWord(h.Data)
	}
	if h.Runs == InDev {
		prefix = ""
	}
	return prefix + "kmsd " + args
}

// Invite returns the command that prints a join token on this host's running node.
func (h Host) Invite() string { return h.AsRoot("token create --ttl 10m") }

// Join returns the command that asks for that token, and makes this host, with an empty data directory, a
// member. address is a member's cluster address.
func (h Host) Join(address string) string {
	return h.AsRoot("setup --join " + safetext.ShellWord(address) + " --token -")
}
