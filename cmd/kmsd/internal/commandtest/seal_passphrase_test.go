package commandtest

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

const (
	goodPassphrase = "correct horse battery stäple"
	commentLine    = "# passphrase of kms1, keep in the safe"
)

// TestFlawedPassphraseDoesNotSeal: init refuses before it creates anything, in every encoding.
func TestFlawedPassphraseDoesNotSeal(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	for text, want := range map[string]error{
		commentLine + "\n" + goodPassphrase + "\n": config.ErrPassphraseComment,
		commentLine + "\n":                         config.ErrPassphraseComment,
		goodPassphrase + "\n\n# of kms1\n":         config.ErrPassphraseLines,
		goodPassphrase + "\nand more words":        config.ErrPassphraseLines,
		goodPassphrase + " \n":                     config.ErrPassphraseSpace,
		"correct horse battery sta\u0308ple\n":     config.ErrPassphraseAccents,
	} {
		for name, data := range testtext.Encodings(text) {
			got := runCLI(t, "init", "--config", n.config, "--seal", "passphrase:"+testtext.WriteBytes(t, data))
			if got.code != cli.ExitFailed || !strings.Contains(got.err, want.Error()) || strings.Contains(got.err, "horse") || config.CheckEmptyDir(n.data) != nil {
				t.Fatalf("%q, %s: got %+v, want %q", text, name, got, want)
			}
		}
	}
}

// TestSealOfACommentKeepsWorking uses a node that an earlier version sealed with a file's comment
// as the passphrase.
func TestSealOfACommentKeepsWorking(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	cfg := config.Config{Data: n.data, Seal: "passphrase:" + testtext.WriteFile(t, commentLine+"\n"+goodPassphrase+"\n"), SealOnSameDisk: true}
	sealNext := func() error { // as rotate-root and recover do
		s, err := cfg.OpenSeal(t.Context(), false)
		if err == nil {
			_, err = s.Seals[0].Seal(t.Context(), make([]byte, 32), seal.Binding{})
		}
		return err
	}
	if err := sealNext(); !errors.Is(err, config.ErrPassphraseComment) {
		t.Errorf("a comment that does not open the node: got %v", err)
	}

	from, err := seal.OpenFile(filepath.Join(n.dir, "seal.key"))
	if err != nil {
		t.Fatal(err)
	}
	earlier := seal.NewPassphrase(func(context.Context) (seal.Passphrase, error) { return seal.Passphrase{Text: []byte(commentLine)}, nil })
	if _, err := cluster.ChangeSeal(t.Context(), n.data, from, func() (seal.Sealer, error) { return earlier, nil }); err != nil {
		t.Fatal(err)
	}
	if err := sealNext(); err != nil { // allowed, because this passphrase unseals the node
		t.Errorf("the comment that opens the node: got %v", err)
	}
	if seals, _ := cfg.Seals(); len(seals.CommentWarnings()) != 1 {
		t.Errorf("got the warnings %q", seals.CommentWarnings())
	}

	got := runCLI(t, "config", "check", "--config", n.config, "--seal", "passphrase:"+testtext.WriteFile(t, goodPassphrase+" \n"))
	if got.code != cli.ExitFailed || !strings.Contains(got.err, "wrong passphrase") || !strings.Contains(got.err, config.ErrPassphraseSpace.Error()) {
		t.Errorf("a wrong passphrase: got %+v", got)
	}
}
