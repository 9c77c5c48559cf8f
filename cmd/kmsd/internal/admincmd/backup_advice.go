package admincmd

import (
	"bufio"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/node/compare"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/internal/text/safetext"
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
}

func newAdviser(std *cli.Streams, op *operator, flags *backupfile.RecoveryFlags, settings *nodeSeal, s *source, live *backupfile.Backup) *adviser {
	a := &adviser{source: s, live: live, auditDir: settings.AuditDir, target: op.Flags(std)}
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
	return listWriter{Writer: bufio.NewWriter(to), endpoint: a.endpoint}
}

func (a *adviser) run(commands ...string) *doctor.Action {
	if a.host.Runs == doctor.InPod {
		return &doctor.Action{On: "your workstation", Commands: commands}
	}
	return &doctor.Action{On: doctor.Here, Commands: commands}
}

// reading returns a command that reads a source as the comparison did.
func (a *adviser) reading(command, path, flags string) string {
	args := command + " " + safetext.ShellWord(path) + flags + a.target + a.identities
	switch {
	case !a.onNode:
		return "kmsd " + args
	case a.target == "" && a.source.stored == nil:
		return a.host.AsNode(args)
	}
	return a.host.AsOperator(args)
}

func (a *adviser) compareAgain() doctor.Action {
	return *a.run(a.reading("backup compare", a.source.path, ""))
}

const nothingLacking = "The cluster lacks no key or value of the source. "

// afterComparison returns the verdict, and the next step or nil.
func (a *adviser) afterComparison(r *CompareResult) (string, *doctor.Action) {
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
	case route == compare.ByRollback && a.canRollBack():
		return "Keep the source. No client's change in the cluster conflicts with it, so one restore brings back everything, " +
			"and you need none of the commands above.", a.run(a.reading("restore", a.source.path, " --keep-newer"+a.undoFlag()))
	case has(missingItems), has(undecidedValues) && route != compare.LeftBehind:
		verdict := "Keep the source. A rollback is not safe, so bring back only its keys and values."
		if has(revocationItems) {
			verdict += " First repeat the lost revocations above."
		}
		return verdict, a.run(a.reading("restore", a.source.path, " --missing"))
	case canRepeat(revocationItems), canRepeat(changeItems):
		return nothingLacking + "Keep the source, and run the commands above, one at a time.", new(a.compareAgain())
	case has(undecidedValues):
		return "The cluster was rolled back after it parted from the source, perhaps to leave these writes behind. " +
			"Keep the source: --include-undecided can restore its keys and values.", a.setAside()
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

// aside returns a new name beside a directory of the node.
func (a *adviser) aside(dir string) string {
	return safetext.ShellWord(dir + "-" + a.live.Header.Created.Format("20060102T150405Z"))
}

func (a *adviser) saveAuditLogs(logs []compare.AuditLog) *doctor.Action {
	dir := cmp.Or(a.auditDir, filepath.Join(a.host.Data, "audit"))
	isElsewhere := func(log compare.AuditLog) bool {
		path, _ := filepath.Abs(log.Dir) // like host.Data
		return !isWithin(path, dir)
	}
	if !a.isOwnData() || slices.ContainsFunc(logs, isElsewhere) {
		return a.setAside()
	}
	return a.run("sudo mv "+safetext.ShellWord(dir)+" "+a.aside(a.host.Data+"-audit"), a.compareAgain().Commands[0])
}

// discard is the step after a clean comparison. No other step deletes anything.
func (a *adviser) discard() *doctor.Action {
	switch {
	case a.isOwnData():
		return a.rejoin("sudo find " + safetext.ShellWord(a.host.Data+"/") + " -mindepth 1 -delete")
	case a.isKeptCopy() && a.host.Runs == doctor.InService:
		return a.run("sudo rm -r "+safetext.ShellWord(a.source.path), a.host.AsRoot("doctor"))
	}
	return a.setAside()
}

// setAside takes the source out of the cluster's view, and keeps it.
func (a *adviser) setAside() *doctor.Action {
	if a.isOwnData() {
		return a.rejoin(a.moveContents(a.host.Data)...)
	}
	if a.source.stored != nil || !a.onNode || a.host.Runs != doctor.InService {
		return nil
	}
	dir := filepath.Dir(a.source.path)
	files := slices.DeleteFunc(backupsAhead(a.live, dir), func(file string) bool {
		return filepath.Base(file) != filepath.Base(a.source.path) && !node.ContainsBackup(a.source.Machine.Snapshot(), filepath.Base(file))
	})
	if len(files) == 0 {
		return nil
	}
	return a.run(append(doctor.SetAside(files...), a.host.AsRoot("doctor"))...)
}

// moveContents leaves the directory itself, which may be a mount point.
func (a *adviser) moveContents(dir string) []string {
	return []string{
		"sudo mkdir -m 700 " + a.aside(dir),
		"sudo find " + safetext.ShellWord(dir+"/") + " -mindepth 1 -maxdepth 1 -exec mv -t " + a.aside(dir) + " {} +",
	}
}

// rejoin replaces this machine's node by a new member. empty are the commands that clear its data directory.
func (a *adviser) rejoin(empty ...string) *doctor.Action {
	var commands, addresses []string
	for _, member := range a.live.Machine.View().Nodes() {
		if member.ID == a.source.stored.NodeID {
			commands = append(commands, "kmsd remove-peer "+safetext.ShellWord(member.ID)+a.target)
		} else {
			addresses = append(addresses, member.Address)
		}
	}
	if a.auditDir != "" && !isWithin(a.auditDir, a.host.Data) {
		commands = append(commands, a.moveContents(filepath.Clean(a.auditDir))...)
	}
	commands = append(commands, empty...)
	return a.run(append(commands, a.host.Join(a.target, strings.Join(addresses, ",")), a.host.AsRoot("doctor"))...)
}
