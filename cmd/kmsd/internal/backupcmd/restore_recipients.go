package backupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
)

// addedRecipients returns the cluster's backup recipients that a backup lacks.
func addedRecipients(live, b *backupfile.Backup) []string {
	return slices.DeleteFunc(slices.Clone(recipientsOf(live)), func(r string) bool { return slices.Contains(recipientsOf(b), r) })
}

// recipientsOf reads the state, because a node's directory has no header.
func recipientsOf(b *backupfile.Backup) []string { return b.Machine.View().Meta().BackupRecipients() }

// printNewRecipients names the recipients that a rollback to the source keeps although the source lacks them.
// One whose identity the operator has passed is their own, and probably replaces a lost or stolen one of the source.
func (a *adviser) printNewRecipients(w io.Writer) error {
	var added, wanted []string
	for _, recipient := range recipientsOf(a.live) {
		if slices.Contains(a.ownRecipients, recipient) || slices.Contains(recipientsOf(a.source.Backup), recipient) {
			wanted = append(wanted, recipient)
		} else {
			added = append(added, recipient)
		}
	}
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
	err := safetext.Fprintf(w, "The rollback keeps these backup recipients, which the backup lacks: %s\nUnless you have added them or replaced the recovery identity since, %s: %s\n",
		backup.Abbreviate(", ", added...), step, a.setRecipients(wanted))
	if err == nil && caveat != "" {
		_, err = fmt.Fprintln(w, caveat)
	}
	return err
}

// setRecipients returns the command that replaces the backup recipients, and locks the removed ones out.
func (a *adviser) setRecipients(recipients []string) string {
	var args strings.Builder
	args.WriteString("backup recipients")
	for _, recipient := range recipients {
		args.WriteString(" " + safetext.ShellWord(recipient))
	}
	if len(recipients) == 0 { // the source is from before the cluster had any
		args.WriteString(" RECIPIENT")
	}
	args.WriteString(" --rotate-root")
	if a.overNetwork {
		return "sudo kmsd " + args.String()
	}
	return a.host.AsCustodian(args.String())
}
