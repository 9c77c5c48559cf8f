package server

import (
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// The fixes for problems with the next start.
const (
	fixAWSProfile   = "sudoedit AWS-CONFIG-FILE  # restore the profile, or correct audit.bucket"
	fixChangedSeal  = doctor.ShowSettings + " && " + doctor.FixRestart
	fixSealInMemory = doctor.FixSeal + "  # or set seal-in-memory, if something provides the file at each boot"
	fixSettingsFile = doctor.EditSettings + " && " + doctor.ShowSettings
	showMounts      = "findmnt  # repair the mount or the device that does not respond"
)

func showFiles(dir string) string {
	return "ls -lR " + safetext.ShellQuote(dir) + "  # put the file back, or replace this node"
}

func resetPermissions(dir string, uid int) string {
	dir = safetext.ShellQuote(dir + "/") // it may be a symbolic link
	return doctor.FixStop + "; sudo chown -R " + strconv.Itoa(uid) + " " + dir + " && sudo chmod -R u+rwX,go= " + dir + " && " + doctor.FixStart
}

// addSpareSeal returns the command that adds an offline spare.
func addSpareSeal(seals config.Seals) string {
	if len(seals) == 1 && seals[0].String() == config.TPMSeal {
		return doctor.FixReseal
	}
	return doctor.WarnSpareLost.Fix
}

// repairSeal returns the fix for a seal that fails. Only a seal that is typed in has nothing to put back.
func repairSeal(t sealTest) string {
	if t.secret != "" {
		return "sudo kmsd backup create -o - >BACKUP-FILE  # now, unless you can put the Secret " + t.secret + " back"
	}
	s := t.seal
	if s.Interactive() && s.Kind != config.SealPassphrase { // the node can make new shares, but has no terminal
		return strings.Replace(doctor.FixSeal, "file:NEW-KEY-FILE", s.String(), 1)
	}
	return doctor.FixSealAccess
}
