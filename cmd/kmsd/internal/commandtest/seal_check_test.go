package commandtest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestConfigCheckTriesSeals(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	check := func(code int, says string, args ...string) {
		t.Helper()
		got := runCLI(t, append([]string{"config", "check", "--config", n.config}, args...)...)
		if got.code != code || !strings.Contains(got.err, says) || (says == "") != (got.err == "") || got.out == "" {
			t.Errorf("%q: got %d and %q, want %d and %q", args, got.code, got.err, code, says)
		}
	}
	check(cli.ExitOK, "") // before init, without a key file
	n.init()
	check(cli.ExitOK, "")
	other, absent := "file:"+testtext.WriteFile(t, strings.Repeat("x", 32)), "file:"+filepath.Join(n.dir, "absent.key")
	check(cli.ExitFailed, "--seal does not open this node", "--seal", other)
	check(cli.ExitFailed, "mount the medium", "--seal", absent)
	check(cli.ExitFailed, "--seal-spare does not open this node", "--seal-spare", other)
	check(cli.ExitOK, "--seal-spare was not tried", "--seal-spare", absent)
	check(cli.ExitOK, "--seal was not tried", "--seal", "shamir:2of3")
	check(cli.ExitOK, "--seal was not tried", "--seal", "passphrase:/dev/null")
	if _, err := os.Stat(filepath.Join(n.dir, "absent.key")); err == nil {
		t.Error("the check has created a key file")
	}
}

// Each of two seals opens a root key that both have sealed.
func TestConfigCheckWithSpareSeal(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	first, spare := "file:"+filepath.Join(n.dir, "first.key"), "file:"+filepath.Join(n.dir, "spare.key")
	if got := runCLI(t, "seal", "change", "--config", n.config, "--to", first, "--to", spare); got.code != cli.ExitOK {
		t.Fatalf("got %+v", got)
	}
	if got := runCLI(t, "config", "check", "--config", n.config, "--seal", first, "--seal-spare", spare); got.code != cli.ExitOK || got.err != "" {
		t.Errorf("got %d and %q", got.code, got.err)
	}
}

// TestSpareOfSharesStaysOutOfTheConfiguration also starts the node with those shares, as after the
// loss of the first seal: the node must ask for them instead of reporting a configuration error.
func TestSpareOfSharesStaysOutOfTheConfiguration(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	first := "file:" + filepath.Join(n.dir, "new.key")
	got := runCLI(t, "seal", "change", "--config", n.config, "--to", first, "--to", "shamir:2of3")
	if got.code != cli.ExitOK || !strings.Contains(got.out, "\nseal: "+first+"\n\n") || !strings.Contains(got.out, "--seal shamir:2of3") {
		t.Fatalf("got %+v", got)
	}
	cfg := config.Config{Data: n.data, Seal: "shamir:2of3"}
	sealer, err := cfg.OpenSeal(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	config.SharesOf(sealer).SetPrompt(nil)
	err = cluster.CheckSeal(t.Context(), n.data, sealer)
	if !errors.Is(err, seal.ErrUnavailable) || !strings.Contains(err.Error(), "2 shares of set") || strings.Contains(err.Error(), "configure") {
		t.Errorf("got %v", err)
	}
}

func TestSealChangeReportsAnUnusableSeal(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	unusable := filepath.Join(n.dir, "short.key")
	mustWork(t, os.WriteFile(unusable, []byte("short"), 0o600))
	got := runCLI(t, "seal", "change", "--config", n.config, "--to", "file:"+unusable)
	if got.code == cli.ExitOK || !strings.Contains(got.err, unusable) {
		t.Errorf("got %+v", got)
	}
}
