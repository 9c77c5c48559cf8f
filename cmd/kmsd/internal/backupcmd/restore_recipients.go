package backupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// splitRecipients divides the cluster's backup recipients into those that a backup lacks and those that it has.
func splitRecipients(live, b *backupfile.Backup) (added, common []string) {
	for _, recipient := range recipientsOf(live) {
		if slices.Contains(recipientsOf(b), recipient) {
			common = append(common, recipient)
		} else {
			added = append(added, recipient)
		}
	}
	return added, common
}

// recipientsOf reads the state, because a node's directory has no header.
func recipientsOf(b *backupfile.Backup) []string { return b.Machine.View().Meta().BackupRecipients() }

// printNewRecipients names the recipients that a rollback to the source keeps although the source lacks them.
func (a *adviser) printNewRecipients(w io.Writer) error {
	added, wanted := splitRecipients(a.live, a.source.Backup)
	if len(added) == 0 {
		return nil
	}
	step, caveat := "remove them", ""
	if len(wanted) == 0 {
		step = "return to the backup's recipients"
		caveat = "After that command, only the removed recipients open the undo file. Run it before the rollback, or once you no longer need that file."
		wanted = recipientsOf(a.source.Backup)
	}
	if a.overNetwork {
		step += ", on " + a.node
	}
	err := safetext.Fprintf(w, "The rollback keeps these backup recipients, which the backup lacks: %s\nIf you did not add them, %s: %s\n",
		strings.Join(added, ", "), step, a.setRecipients(wanted))
	if err == nil && caveat != "" {
		_, err = fmt.Fprintln(w, caveat)
	}
	return err
}

// setRecipients returns the command that replaces the backup recipients, and locks the removed ones out.
func (a *adviser) setRecipients(recipients []string) string {
	args := "backup recipients"
	for _, recipient := range recipients {
		args += " " + safetext.ShellWord(recipient)
	}
	if len(recipients) == 0 { // the source is from before the cluster had any
		args += " RECIPIENT"
	}
	args += " --rotate-root"
	if a.overNetwork {
		return "sudo kmsd " + args
	}
	return a.host.AsCustodian(args)
}
