package cli

import (
	"errors"
	"fmt"
	"os"
)

// NotShown returns the error of a command that could not print a secret which is shown only once, or nil if err is nil.
// The advice says what has changed, and how to get another secret.
func NotShown(err error, what, advice string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("printing %s: %w\n%s", what, err, advice)
}

// RefuseDiscardedOutput fails if standard output keeps nothing. It is for commands whose secrets cannot be replaced
// once they are needed.
func (s *Streams) RefuseDiscardedOutput() error {
	if !isDiscarded(s.Raw) {
		return nil
	}
	return &ExitError{ExitUsage, errors.New("standard output is discarded, but this command prints secrets that are shown only once")}
}

func isDiscarded(w any) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	out, outErr := f.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return outErr == nil && nullErr == nil && os.SameFile(out, null)
}
