package backupcmd

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup/compare"
	"github.com/kmsd/kmsd/server/doctor"
)

// This file has the steps that take a source out of the cluster's view, once it has been compared.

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
	files := slices.DeleteFunc(backupsAhead(a.live, dir), func(file string) bool { return !a.containsBackup(file) })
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
	there := &doctor.Action{On: a.node}
	var commands, addresses []string
	for _, member := range a.live.Machine.View().Nodes() {
		if member.ID == a.source.stored.NodeID {
			there.Commands = append(there.Commands, doctor.FixRemovePeer(member.ID))
		} else {
			addresses = append(addresses, member.Address)
		}
	}
	if a.auditDir != "" && !isWithin(a.auditDir, a.host.Data) {
		commands = append(commands, a.moveContents(filepath.Clean(a.auditDir))...)
	}
	commands = append(commands, empty...)
	there.Commands = append(there.Commands, doctor.Host{}.Invite())
	there.Then = a.run(append(commands, a.host.Join(strings.Join(addresses, ",")), a.host.AsRoot("doctor"))...)
	return there
}
