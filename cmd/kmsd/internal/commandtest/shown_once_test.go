package commandtest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// loseOutput runs a command whose standard output cannot be written, and returns its error. It must match a pattern.
func (m *machine) loseOutput(input, pattern string, args ...string) string {
	m.t.Helper()
	var stderr testtext.Buffer
	p := m.process(fullDisk{}, &stderr)
	p.Stdin = strings.NewReader(input)
	code := run(m.t.Context(), args, p)
	text := string(stderr.Bytes())
	if code != cli.ExitFailed || !regexp.MustCompile("(?s)no space left.*"+pattern).MatchString(text) {
		m.t.Fatalf("%q: got exit code %d, want 1 and %q:\n%s", args, code, pattern, text)
	}
	return text
}

// lastCommand returns the arguments of the kmsd command at the end of a message.
func lastCommand(message string) []string {
	return strings.Fields(message[strings.LastIndex(message, " kmsd "):])[1:]
}

func TestLostRootCredentialIsReplacedAsAdvised(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		for _, c := range []struct{ line, says string }{
			{"account create --account-id 210987654321", "Account 210987654321 was created"},
			{"account reset-root 210987654321 --yes --json", "old access keys are revoked"},
			{"root-credential reset --yes", "old access keys are revoked"},
		} {
			n.asRoot()
			advice := n.loseOutput("", c.says, strings.Fields(c.line+" --data "+n.data)...)
			n.withoutCredentials()
			key := n.succeed(append(lastCommand(advice), "--yes", "--json")...)
			n.caller.AccessKeyID = firstValue(key, "accessKeyId")
			n.caller.SecretAccessKey = firstValue(key, "secretAccessKey")
			isTenant := strings.Contains(n.newKey(), ":210987654321:")
			if isTenant != strings.HasPrefix(c.line, "account") {
				t.Errorf("%s: the advice is for the wrong account: %s", c.line, advice)
			}
		}
	})
}

func TestLostTokenIsReported(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		for _, format := range []string{"--json=false", "--json"} {
			advice := n.loseOutput("", "repeat the command", "token", "create", format, "--data", n.data)
			id := regexp.MustCompile(`The token (\w+) was created`).FindStringSubmatch(advice)[1]
			n.expect(cli.ExitOK, []string{"token", "list"}, id)
		}
	})
}

func TestLostKeyStoreCredentialIsReplacedAsAdvised(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		advice := n.loseOutput("", "key store was created", "xks", "create", "lost", "--key", n.newKey(), "--data", n.data)
		n.expect(cli.ExitOK, lastCommand(advice), "Secret access key")

		first := firstValue(n.succeed("xks", "create", "archive", "--key", n.newKey(), "--json"), "accessKeyId")
		time.Sleep(time.Second)
		advice = n.loseOutput("", "old credential still works", "xks", "rotate", "archive", "--data", n.data)
		n.expect(cli.ExitUsage, lastCommand(advice), "not confirmed")
		n.expect(cli.ExitRefused, []string{"xks", "rotate", "archive"}, "has two credentials")
		n.expect(cli.ExitOK, append(lastCommand(advice), "--yes"), "Only the credential "+first)
		second := firstValue(n.succeed("xks", "rotate", "archive", "--json"), "accessKeyId")
		n.expect(cli.ExitOK, []string{"xks", "list"}, first, second)
	})
}

func TestLostAccessKeyIsDeleted(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, line := range []string{
			"app create shop --key shop", "app rotate shop", "user create ana --no-rights", "user rotate ana --json", "user rotate ana --invite --yes",
		} {
			start := time.Now()
			s.loseOutput("", "Repeat the command", strings.Fields(line)...)
			if again := s.kmsd(cli.ExitOK, line); strings.Contains(again.err, "Deleting the access key") {
				t.Errorf("%s left an access key: %s", line, again.err)
			}
			if waited := time.Since(start); waited > 30*time.Second {
				t.Errorf("%s waited %v for a lock", line, waited)
			}
		}
	})
}

func TestLostRecoveryIdentityChangesNothing(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		rotate := []string{"rotate-recovery", "--rotate-root", "--data", n.data}
		n.loseOutput("", "still encrypted to the old one", rotate...)
		n.loseOutput("", "Delete the new shares", slices.Concat(rotate, newShareHolders(t).flags)...)

		null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		n.check(err)
		defer null.Close()
		var stderr testtext.Buffer
		for _, format := range []string{"--json=false", "--json"} {
			code := run(t.Context(), append(rotate, format), n.process(null, &stderr))
			n.wantPrinted(result{code: code, err: string(stderr.Bytes())}, cli.ExitUsage, "standard output is discarded")
		}
		n.wantRecipients(n.created.RecoveryRecipient)

		h := newShareHolders(t)
		if code := run(t.Context(), slices.Concat(rotate, h.flags), n.process(null, &stderr)); code != cli.ExitOK {
			t.Fatalf("with holders, got exit code %d: %s", code, stderr.Bytes())
		}
		n.wantOpenedBy(h, n.backup("split"))
	})
}

// A writerUntil fails from the first write that contains a text, like a pipe whose reader has left by then.
type writerUntil struct {
	text   string
	failed bool
}

func (w *writerUntil) Write(p []byte) (int, error) {
	w.failed = w.failed || strings.Contains(string(p), w.text)
	if w.failed {
		return fullDisk{}.Write(p)
	}
	return len(p), nil
}

func TestOutputThatEndsAfterTheChangeIsReported(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		var stderr testtext.Buffer
		code := run(t.Context(), []string{"rotate-recovery", "--rotate-root", "--data", n.data}, n.process(&writerUntil{text: "New backups"}, &stderr))
		n.wantPrinted(result{code: code, err: string(stderr.Bytes())}, cli.ExitFailed, "encrypted to the new identity. Unless you have saved it")

		host := n.newSetupHost()
		p := host.process(&writerUntil{text: "--token -"}, &stderr)
		p.Getenv = variables{"PATH": host.path("bin")}.get
		code = run(t.Context(), host.args(host.fileSeal("--init")), p)
		n.wantPrinted(result{code: code, err: string(stderr.Bytes())}, cli.ExitFailed, "(?s)printing the join tokens.*The cluster exists.*token create")
	})
}

func TestLostSealSharesAreReported(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		const shares = "--seal=shamir:2of3"
		restored, joined := n.neighbor(), n.neighbor()
		restored.loseOutput("", "Remove "+restored.data+" and run kmsd init again",
			"init", "--config", restored.config, shares, "--from-backup", n.backup("all"), "--recovery-identity", n.identity)
		token := strings.TrimSpace(n.succeed("token", "create"))
		joined.loseOutput("", "Remove "+joined.data+", and join again", "join", "--config", joined.config, shares, "--token", token, n.clusterAddr)
	})
}

func TestSealChangeIsRepeatedAfterItsSharesAreLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		old := n.changeToShares(nil)
		n.serveWithShares(old)
		n.stop()
		n.loseOutput(strings.Join(old, "\n")+"\n", "repeat the command while the node runs", "seal", "change", "--config", n.config, "--to", "shamir:2of3")
		n.serveWithShares(old)
		shares := n.changeToShares(nil)
		n.stop()
		n.serveWithShares(shares)
		n.wantReady(n.https(n.created.CAFile))
	})
}
