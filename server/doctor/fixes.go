package doctor

import (
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// The paths of the package, which fixes assume until Host.Fit replaces them.
const (
	DefaultConfig = "/etc/kmsd/kmsd.yaml"
	DefaultData   = "/var/lib/kmsd"
)

// The fixes that several warnings or checks suggest. Words in uppercase are placeholders.
const (
	FixAddNode     = "sudo kmsd token create --ttl 10m"
	FixBackup      = "kmsd backup create --endpoint URL -o FILE"
	fixCertificate = "cp NEW-CERTIFICATE TLS-CERT-FILE && cp NEW-KEY TLS-KEY-FILE"
	FixClock       = "sudo timedatectl set-ntp true"
	FixRecovery    = "sudo kmsd rotate-recovery"
	FixReseal      = "sudo kmsd setup --reseal"
	FixRestart     = "sudo systemctl restart kmsd"
	FixSeal        = "sudo kmsd seal change" + withConfig + " --to file:NEW-KEY-FILE"
	FixSealAccess  = ShowSettings + " # once the seal is back. If it is lost for good: kmsd doctor --gone seal"
	FixSettings    = EditSettings + " && " + FixRestart
	FixStart       = "sudo systemctl start kmsd"
	FixStop        = "sudo systemctl stop kmsd"
	EditSettings   = "sudoedit " + DefaultConfig
	RunHere        = "sudo kmsd doctor"
	RunOnNode      = "ssh NODE " + RunHere
	ShowLog        = "journalctl -u kmsd --since yesterday"
	ShowMembers    = "kmsd members"
	ShowSettings   = "sudo kmsd config check" + withConfig

	// withCredentials runs a command with the node's seal and the operator's credentials, which sudo would drop.
	withCredentials = "sudo --preserve-env=AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY,AWS_SESSION_TOKEN,AWS_CA_BUNDLE "
	withConfig      = " --config " + DefaultConfig

	compareCopy = withCredentials + "kmsd backup compare PATH" + withConfig
	compareData = withCredentials + "kmsd backup compare '" + DefaultData + "'" + withConfig + " --endpoint URL"
	fixHold     = "ssh HOLDING-MEMBER 'sudo rm /etc/systemd/system/kmsd.service.d/hold.conf && sudo systemctl daemon-reload && sudo systemctl restart kmsd'"
	fixMaterial = "aws kms import-key-material --key-id KEY-ARN --import-token fileb://TOKEN --encrypted-key-material fileb://WRAPPED " +
		"--valid-to DATE --region REGION --endpoint-url URL"
	fixMember    = "ssh UNHEALTHY-MEMBER " + FixRestart
	showInodeUse = `sudo du -xS --inodes "$(sudo stat -c %m PATH)" | sort -n | tail`
	showPathUse  = "sudo du -xh --max-depth=2 PATH"
)

// FixFirewall returns the command that opens the port of a member's address. An empty protocol means both.
func FixFirewall(address, protocol string) string {
	port := address[strings.LastIndex(address, ":")+1:]
	if port == "" || strings.Trim(port, "0123456789") != "" {
		port = "PORT"
	}
	if protocol != "" {
		port += " proto " + protocol
	}
	return "ssh NODE sudo ufw allow from OTHER-NODES to any port " + port
}

const startOr = "ssh NODE " + FixStart + "  # or: "

// FixUnreachable returns the commands for a member that is either stopped or behind a firewall.
func FixUnreachable(address, protocol string) string {
	return startOr + FixFirewall(address, protocol)
}

// Blocked converts a result of KindUnreachable for a member that is known to run.
func Blocked(r Result) Result {
	r.Kind = KindBlocked
	r.Text += ", although it runs"
	r.Fix = strings.TrimPrefix(r.Fix, startOr)
	return r
}

// FixRemovePeer returns the command that removes a member, on another node.
func FixRemovePeer(id string) string { return "sudo kmsd remove-peer " + safetext.ShellWord(id) }
