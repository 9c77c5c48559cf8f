package keycmd

import (
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// maxSilence is how long a check may take before a terminal is told about it.
const maxSilence = time.Second

// sayIfSlow tells a terminal what is being checked, unless the returned function is called within maxSilence. The
// caller must call that function once, before it prints anything.
func sayIfSlow(std *cli.Streams, what string) (checked func()) {
	said := make(chan struct{})
	timer := time.AfterFunc(maxSilence, func() {
		defer close(said)
		if std.ErrOnTerminal() && !std.AwaitsCode() {
			_ = safetext.Fprintf(std.Err, "Checking %s...\n", what) // the check does not depend on standard error
		}
	})
	return func() {
		if !timer.Stop() {
			<-said
		}
	}
}
