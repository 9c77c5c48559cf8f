package backupfile

import (
	"io"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// AdviseRootRotation follows the removal of a recipient. Every backup contains the same root key, which opens the later
// ones too. target has the flags that select the cluster.
func AdviseRootRotation(w io.Writer, removed, target string) {
	_ = safetext.Fprintf(w, "Warning: with any earlier backup, %s still opens new ones, because they all have the same root key.\n"+
		"To end that, run: kmsd rotate-root%s\n"+
		"When that has finished, create another backup, and add any offline spare seal again, such as a TPM's spare passphrase.\n", removed, target)
}
