package valuecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd/internal/envfile"
)

const (
	// maxUnattendedRounds ends the reopening of an editor that is a script.
	maxUnattendedRounds = 5
	// minEditingTime is the time below which an editor has probably left the file to another process.
	minEditingTime = 2 * time.Second
)

type secretEdit struct {
	Key *string `placeholder:"KEY" help:"The KMS key for a new secret. Default: the account's default key."`
	oneSecret
}

// An editSession is one run of kmsd secret edit, in which the editor can open several times.
type editSession struct {
	*secretEdit
	std    *cli.Streams
	writer fieldWriter // each attempt uses a copy
	file   editFile
	path   string
	// opened is the text that the editor gets next.
	opened []byte
	// mistake is the typing error or conflict in that text, or nil.
	mistake error
}

// Run keeps the file until the edit is stored or given up.
func (c *secretEdit) Run(ctx context.Context, std *cli.Streams) error {
	// On a terminal, Ctrl-C reaches the editor too, which decides what it means.
	editing := ctx
	if std.NotifyContext != nil && std.Interactive() {
		editing = context.WithoutCancel(ctx)
	}
	editing, stop := std.UntilSignal(editing, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	s := &editSession{secretEdit: c, std: std, writer: fieldWriter{std: std, client: client, name: c.Name, key: c.Key}}
	base, _, err := s.writer.read(ctx)
	if err != nil {
		return err
	}
	s.file, err = newEditFile(base)
	if err != nil {
		return fmt.Errorf("%w\nTo replace the whole value: %s", err, secretCommand("put", c.Name))
	}
	dir, err := privateDirectory(std)
	if err != nil {
		return err
	}
	defer removeDirectory(std, dir)
	s.path = filepath.Join(dir, "secret.env")
	if err := s.show(s.file.text(fieldEdit{}, nil)); err != nil {
		return err
	}
	return s.edit(editing)
}

// privateDirectory creates a directory for the file, and for what the editor puts beside it.
func privateDirectory(std *cli.Streams) (string, error) {
	for _, parent := range []string{std.Getenv("XDG_RUNTIME_DIR"), "/dev/shm"} {
		if filepath.IsAbs(parent) && checkInMemory(parent) == nil {
			if dir, err := os.MkdirTemp(parent, "kmsd-"); err == nil {
				return dir, nil
			}
		}
	}
	warnf(std, "this system has no directory in memory, so the values are in %s while you edit them", os.TempDir())
	return os.MkdirTemp("", "kmsd-")
}

func (s *editSession) show(text []byte) error {
	s.opened = text
	return os.WriteFile(s.path, text, 0o600)
}

// edit opens the editor until the file is stored, or the user gives up.
func (s *editSession) edit(ctx context.Context) error {
	for round := 1; ; round++ {
		started := time.Now()
		failure := child.Edit(ctx, s.std, s.path)
		saved, err := s.std.ReadFile(ctx, s.path, maxEnvFile)
		unchanged := bytes.Equal(saved, s.opened)
		if err != nil || failure != nil && (ctx.Err() != nil || unchanged && round == 1) {
			return fmt.Errorf("nothing was stored: %w", cmp.Or(failure, err))
		}
		if unchanged && failure == nil && s.mistake != nil && !s.std.Attended() { // a terminal is asked again
			return s.mistake
		}
		if unchanged && round == 1 && time.Since(started) < minEditingTime {
			warnf(s.std, "the editor has returned at once. If it opens a window, make it wait, as in VISUAL='code --wait'")
		}
		s.opened = saved
		saving, stop := s.std.UntilSignal(ctx, os.Interrupt)
		if failure == nil {
			err = s.save(saving, saved)
		} else { // it may have saved the file all the same, as macOS's vi does after a failed search
			s.mistake, err = nil, fmt.Errorf("nothing was stored: %w", failure)
		}
		again := err != nil && saving.Err() == nil && s.reopens(saving, err, round)
		stop()
		if !again {
			return err
		}
	}
}

// reopens reports whether to open the editor again after a failure. A terminal also gets that offer after a failure
// such as an outage, so that the edit is not lost.
func (s *editSession) reopens(ctx context.Context, failure error, round int) bool {
	if !s.std.Attended() && (s.mistake == nil || round == maxUnattendedRounds) {
		return false
	}
	s.std.PrintError(failure)
	if !s.std.Attended() {
		return true
	}
	answer, err := s.std.Prompt(ctx, "Edit again? No discards your changes. [Y/n] ")
	return err == nil && !strings.HasPrefix(strings.ToLower(answer), "n")
}

// save stores the edited fields. If the file needs a correction, it sets s.mistake.
func (s *editSession) save(ctx context.Context, saved []byte) error {
	s.mistake = nil
	base := s.file.base
	edit, warnings, err := s.file.read(saved)
	switch {
	case errors.Is(err, envfile.ErrEmpty):
		return s.Report(s.std, s.asAsked(base), "Nothing was stored, because the file is empty.")
	case err != nil:
		s.mistake = cli.Usagef("nothing was stored: %w", err)
		return s.mistake
	case len(edit.set)+len(edit.remove) == 0:
		return s.Report(s.std, s.asAsked(base), "Nothing was stored, because no field has changed.")
	}
	if err := s.confirmCut(ctx, saved, edit); err != nil {
		return err
	}
	w := s.writer
	w.edit = edit
	w.seen = &base
	current, version, err := w.write(ctx)
	if errors.Is(err, errLostRace) {
		return s.merge(edit, current, err)
	}
	if err != nil {
		return err
	}
	for _, warning := range warnings {
		warnf(s.std, "%s", warning)
	}
	for _, name := range edit.setNames() {
		s.warnIfRunRefuses(s.std, name, edit.set[name])
	}
	if others := without(compareSecrets(base, current).names(), edit.names()); len(others) > 0 {
		fmt.Fprintf(s.std.Err, "Somebody else changed %s meanwhile. That change stays.\n", theFields(others, base, current))
	}
	return s.reportEdit(s.std, edit, current, version)
}

// blockSize divides the length of a file that a full file system has cut.
const blockSize = 512

// confirmCut asks a person about a file that may be incomplete. An editor that could not write all of it may
// still exit with 0.
func (s *editSession) confirmCut(ctx context.Context, saved []byte, edit fieldEdit) error {
	var question string
	if len(edit.remove) > len(edit.asJSON) { // or they were renamed
		question = "This would remove " + theFields(edit.remove, s.file.base) + ".\n"
	}
	if len(saved)%blockSize == 0 && !bytes.HasSuffix(saved, []byte("\n")) {
		question += "The file ends within a line, as it does if the editor has run out of space.\n"
	}
	if question == "" || !s.std.Attended() {
		return nil
	}
	answer, err := s.std.Prompt(ctx, question+"Continue? Type yes: ")
	if err == nil && answer != "yes" {
		err = cli.Usagef("not confirmed, nothing was stored")
	}
	return err
}

// merge rewrites the file after a lost race, with the user's edit on top of the current version.
func (s *editSession) merge(edit fieldEdit, current stored, lost error) error {
	conflicts := edit.conflicts(s.file.base, current)
	if len(conflicts) == 0 {
		return lost
	}
	file, err := newEditFile(current)
	if err != nil {
		return refusedf("nothing was stored, because somebody else replaced the value meanwhile: %w", err)
	}
	s.mistake = refusedf("nothing was stored, because somebody else also changed %s", theFields(conflicts, s.file.base, current))
	s.file = file
	if err := s.show(file.text(edit, conflicts)); err != nil {
		s.mistake = nil
		return err
	}
	return s.mistake
}
