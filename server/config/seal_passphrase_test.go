package config

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestPassphraseFilesWithoutFlaws(t *testing.T) {
	t.Parallel()
	for _, text := range []string{goodPassphrase + "\n\n \n", "#generated-password-of-32-letters\n"} {
		for name, data := range testtext.Encodings(text) {
			if flaw := passphraseFileFlaw(testtext.WriteBytes(t, data)); flaw != nil {
				t.Errorf("%q, %s: %v", text, name, flaw)
			}
		}
	}
}

func TestCommentThroughAPipeDoesNotSeal(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	go func() { _ = os.WriteFile(path, []byte(commentLine+"\n"+goodPassphrase+"\n"), 0) }() // the reader closes early
	s, err := (&Seal{Kind: SealPassphrase, value: path}).Open(t.Context(), true)
	if err == nil {
		_, err = s.Seal(t.Context(), make([]byte, 32), seal.Binding{})
	}
	if !errors.Is(err, ErrPassphraseComment) {
		t.Errorf("got %v", err)
	}
}

// TestSavedPassphrases checks that a passphrase is the same in every file encoding.
func TestSavedPassphrases(t *testing.T) {
	t.Parallel()
	const want = "correct horse battery stäple"
	for name, data := range testtext.Encodings(want + "\nmore\n") {
		line, err := readPassphrase(t.Context(), testtext.WriteBytes(t, data), true)
		got := cleanPassphrase(line)
		if err != nil || string(got.Text) != want || (got.Raw == nil) != (name == "nothing") || got.Raw != nil && !bytes.Equal(got.Raw, line) {
			t.Errorf("%s: got %q, %v", name, got.Text, err)
		}
	}
}
