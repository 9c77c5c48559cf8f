package backupcmd

import (
	"bufio"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup/compare"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// An adviser chooses the step after a comparison, and writes it for the shell that the comparison ran in.
type adviser struct {
	source *source
	live   *backupfile.Backup
	host   doctor.Host
	// onNode is set if the command has a node's settings, and auditDir is one of them.
	onNode   bool
	auditDir string
	// target has the flags that reach the cluster, and identities those that decrypt backups.
	target, identities string
	endpoint           string
	node               string // see liveNode
	overNetwork        bool   // the command has not used the admin socket
	// ownRecipients are the public keys of the identities that the operator has passed.
	ownRecipients []string
}

func newAdviser(std *cli.Streams, op *target.Admin, flags *backupfile.RecoveryFlags, settings *nodeSeal, s *source, live *backupfile.Backup) *adviser {
	a := &adviser{source: s, live: live, auditDir: settings.AuditDir, target: op.Flags(std), overNetwork: op.HasEndpoint()}
	a.host = config.DescribeHost(doctor.RunsIn(std.Getenv), std.Getenv("KMSD_NAME"), op.Data, op.Config, settings.Seal)
	a.onNode = op.Config != "" || a.host.Runs == doctor.InPod
	for _, file := range flags.RecoveryIdentity {
		a.identities += " --recovery-identity " + safetext.ShellWord(file)
	}
	if !a.onNode && a.host.Data != doctor.DefaultData {
		a.identities += " --data " + safetext.ShellWord(a.host.Data)
	}
	switch {
	case a.host.Runs == doctor.InPod: // the pod's endpoint does not work on a workstation
	case op.HasEndpoint():
		a.endpoint = op.Endpoint[0]
	default:
		a.endpoint = localEndpoint(op.Data, live)
	}
	a.node = a.liveNode()
	return a
}

// localEndpoint returns the URL of the node whose socket the command has used, or "".
func localEndpoint(data string, live *backupfile.Backup) string {
	stored, err := cluster.ReadStored(data)
	if err != nil {
		return ""
	}
	if record, ok := live.Machine.View().Node(stored.NodeID); ok && record.APIAddress != "" {
		return "https://" + record.APIAddress
	}
	return ""
}

func (a *adviser) listWriter(to io.Writer) listWriter {
	return listWriter{Writer: bufio.NewWriter(to), endpoint: a.endpoint, node: a.node}
}

// liveNode names the machine for the custody calls: the node at the endpoint, if that is one node's own address.
func (a *adviser) liveNode() string {
	for _, member := range a.live.Machine.View().Nodes() {
		if "https://"+member.APIAddress == a.endpoint {
			return cmp.Or(member.Name, member.Address)
		}
	}
	return "a running node of " + cmp.Or(a.endpoint, "the cluster")
}

func (a *adviser) run(commands ...string) *doctor.Action {
	if a.host.Runs == doctor.InPod {
		return &doctor.Action{On: "your workstation", Commands: commands}
	}
	return &doctor.Action{On: doctor.Here, Commands: commands}
}

// undoRevocations is the flag for a rollback to a source that is not the cluster's past, which cannot keep them.
const undoRevocations = " --undo-revocations"

// reading returns a command that reads a source as the comparison did.
func (a *adviser) reading(command, path, flags string) string {
	args := command + " " + safetext.ShellWord(path) + flags + a.target + a.identities
	switch {
	case !a.onNode:
		return "kmsd " + args
	case a.usesSocket() && flags != " --missing": // which needs credentials even there
		return a.host.AsRoot(args)
	}
	return a.host.AsOperator(args)
}

func (a *adviser) usesSocket() bool { return a.target == "" && a.source.stored == nil }

// restoreMissing adds the step that brings back keys and values to a verdict.
func (a *adviser) restoreMissing(verdict string) (string, *doctor.Action) {
	if a.onNode && a.usesSocket() {
		verdict += " The next step needs an operator's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
	}
	return verdict, a.run(a.reading("restore", a.source.path, " --missing"))
}

func (a *adviser) compareAgain() doctor.Action {
	return *a.run(a.reading("backup compare", a.source.path, ""))
}

const (
	nothingLacking = "The cluster lacks no key or value of the source. "
	unordered      = "The cluster was rolled back since they parted. Unless this source is older than the one that you restored, " +
		"THE UNDECIDED CHANGES INCLUDE LOST REVOCATIONS: repeat them, except where clients have changed the resource since."
)

// afterComparison returns the verdict, and the next step or nil. status is the cluster's, or nil if it is not known.
func (a *adviser) afterComparison(r *CompareResult, status *admin.GetStatusResponse) (string, *doctor.Action) {
	verdict, next := a.choose(r, status)
	switch {
	case next != nil || !a.live.Machine.Snapshot().Lacks(a.source.Machine.Snapshot().Position()):
	case a.host.Runs == doctor.InPod && a.source.stored != nil:
		verdict += " Once you need nothing more from it, replace this pod's volume."
	default:
		verdict += " If kmsd doctor reports it, move it away once you need nothing more from it."
	}
	return verdict, next
}

func (a *adviser) choose(r *CompareResult, status *admin.GetStatusResponse) (string, *doctor.Action) {
	if a.live.Machine.View().Rehearsal() && !a.source.Machine.View().Rehearsal() {
		return "This cluster is a rehearsal. Compare the source with the real cluster before you discard it.", nil
	}
	if r.Discardable {
		return "The cluster lacks nothing that the source has. It can be discarded.", a.discard()
	}
	has := func(g itemGroup) bool { return slices.ContainsFunc(r.Items, g.has) }
	canRepeat := func(g itemGroup) bool {
		return slices.ContainsFunc(r.Items, func(i compare.Item) bool { return g.has(i) && len(i.Commands) > 0 })
	}
	route := compare.RouteOf(a.live.Machine.Snapshot(), a.source.Machine.Snapshot())
	switch {
	case a.isKeptCopy() && a.source.stored.IsNode:
		return "This is the state before a recovery, which may have dropped its last writes on purpose. Keep it for as long as you may need them.", nil
	case route == compare.LeftBehind && len(r.Items) > 0:
		return "The cluster had the source's writes, and was rolled back since. Run the commands above only for what you did not mean to undo. " +
			"kmsd restore --missing --include-undecided brings back its keys and values, and after a theft also the thief's.", a.setAside()
	case route == compare.Unordered && has(undecidedValues):
		return a.restoreMissing("Keep the source. " + unordered + " Also answer all in the next step.")
	case route == compare.Unordered && has(undecidedChanges):
		return nothingLacking + unordered, a.setAside()
	case route == compare.ByRollback && a.canRollBack() && a.isNewestInView(status):
		return "Keep the source. No client's change in the cluster conflicts with it, so one restore replaces the commands above. " +
			"It does not delete the keys and values that the source has destroyed: the next comparison lists those.", a.run(a.reading("restore", a.source.path, " --keep-newer"+undoRevocations+a.undoFlag()))
	case has(missingItems), has(undecidedValues):
		verdict := "Keep the source. A rollback is not safe, so bring back only its keys and values."
		if has(revocationItems) {
			verdict += " First repeat the lost revocations above."
		}
		return a.restoreMissing(verdict)
	case canRepeat(revocationItems), canRepeat(changeItems):
		return nothingLacking + "Keep the source, and run the commands above, one at a time.", new(a.compareAgain())
	case len(r.OtherCopies) > 0:
		return nothingLacking + "Keep it until its other copies are gone.", a.run(a.reading("backup compare", r.OtherCopies[0], ""))
	case has(revocationItems), has(changeItems), has(undecidedChanges):
		return nothingLacking + "Deal with what is listed above, and keep the source for as long as you may need it.", a.setAside()
	}
	return nothingLacking + "Keep the source until you have saved its audit records.", a.saveAuditLogs(r.AuditLogs)
}

// canRollBack leaves out Raft files that a node has set aside, because their state may be damaged.
func (a *adviser) canRollBack() bool {
	return !a.isKeptCopy() && a.source.Header.ClusterVersion <= a.live.Header.ClusterVersion && opensAllOf(a.live, a.source.Backup)
}

// isNewestInView reports whether the cluster knows of no other copy that may be ahead of the source. After
// a rollback, a comparison could no longer tell that copy's revocations from intended differences.
func (a *adviser) isNewestInView(status *admin.GetStatusResponse) bool {
	if status == nil {
		return false
	}
	return !slices.ContainsFunc(doctor.WarningsOf(status.Warnings, status.Fixes), func(w admin.Fix) bool {
		switch w.Kind {
		case doctor.WarnForkedMember.ID:
			return a.source.stored == nil || w.Subject != a.source.stored.NodeID
		case doctor.WarnBackupAhead.ID, doctor.WarnEarlierBackup.ID:
			return !a.containsBackup(w.Subject)
		}
		return false
	})
}

// containsBackup reports whether the source is an automatic backup, or descends from it.
func (a *adviser) containsBackup(location string) bool {
	name := filepath.Base(location)
	return name == filepath.Base(a.source.path) || server.ContainsBackup(a.source.Machine.Snapshot(), name)
}

// undoFlag names a directory in which the node's user can write, which the one above its data rarely is.
func (a *adviser) undoFlag() string {
	const writable = 2 // W_OK of access(2)
	if syscall.Access(filepath.Dir(filepath.Clean(a.source.path)), writable) == nil {
		return ""
	}
	return " --undo-dir /var/tmp"
}

func (a *adviser) isKeptCopy() bool {
	if a.source.stored == nil {
		return false
	}
	_, err := os.Stat(cluster.NodeFile(filepath.Join(a.source.path, "..")))
	return err == nil
}

// isOwnData reports whether the source is the data directory of this machine's service.
func (a *adviser) isOwnData() bool {
	path, _ := filepath.Abs(a.source.path) // like host.Data
	return a.onNode && a.host.Runs == doctor.InService && path == a.host.Data
}
