package commandtest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestPurgeDeletesKeysOnlyOnRequest(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const purge = "account purge 444455556666"
		s.useNewAccount()               // with a key
		s.line(0, "v", "secret put db") // under an AWS managed key
		s.asRoot()
		s.kmsd(0, "account close 444455556666 --yes --data "+s.data)
		remote := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.kmsd(cli.ExitRefused, purge+" --delete-keys --yes"+remote, "On a node, run: sudo kmsd "+purge+" --delete-keys")
		got := s.kmsd(0, purge+" --yes"+remote, "secrets: 1", "Keys that stay: 2.")

		_, printed, _ := strings.Cut(got.out, "sudo kmsd ")
		printed += " --data " + s.data
		s.withoutCredentials()
		s.line(cli.ExitUsage, "", printed, `Its keys \(2\) will be destroyed`)
		s.line(0, "yes\n", printed, "destroyed after "+time.Now().AddDate(0, 0, 30).UTC().Format(time.DateOnly)+`\S*: 2\.`)
		s.wantAbsent(s.line(0, "yes\n", printed, "pending deletion already: 2"), "destroyed after")
		s.wantAbsent(s.kmsd(0, purge+" --yes --data "+s.data), "Keys that stay")
	})
}

func TestPurgeAdvisesNoRepetitionAfterARefusal(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useNewAccount()
		s.line(0, "v", "secret put db")
		s.asRoot()
		s.kmsd(0, "account close 444455556666 --yes --data "+s.data)
		for _, c := range []struct {
			code, text string
			exit       int
		}{
			{"UnknownOperationException", "upgrade every node", cli.ExitFailed},
			{"AccessDeniedException", "AccessDeniedException", cli.ExitRefused},
		} {
			proxy := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/account-key-deletions" {
					node.ServeHTTP(w, r)
					return
				}
				w.Header().Set("X-Amzn-Requestid", "1")
				http.Error(w, `{"__type":"`+c.code+`"}`, http.StatusBadRequest)
			})
			s.wantAbsent(s.kmsd(c.exit, "account purge 444455556666 --delete-keys --yes --endpoint "+proxy, c.text), "run it again")
		}
		s.kmsd(0, "account purge 444455556666 --yes --data "+s.data, "secrets: 1")
	})
}

func TestPurgeWithKeysDeletesNothingWhileTheVersionIsHeld(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, []string{"f8cddcc-single"}, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		time.Sleep(time.Until(c.Made.Add(time.Minute)))
		n := newSimulatedNode(t)
		decodeResult(t, runCLI(t, "init", "--json", "--config", n.config, "--cluster-hold-version",
			"--from-backup", filepath.Join(c.Dir, archives.BackupFile), "--recovery-identity", filepath.Join(c.Dir, archives.IdentityFile)), &n.created)
		n.serve("--cluster-hold-version")
		n.useKey(c.Root.AccessKeyID, c.Root.SecretAccessKey)
		n.wantPrinted(n.ask("account", "create", "--account-id", "210987654321"), cli.ExitOK, "")
		n.wantPrinted(n.ask("account", "close", "210987654321", "--yes"), cli.ExitOK, "")
		n.wantPrinted(n.ask("account", "purge", "210987654321", "--delete-keys", "--yes"), cli.ExitFailed, "nothing was deleted.* needs cluster version 15")
		n.wantPrinted(n.ask("account", "purge", "210987654321", "--yes"), cli.ExitOK, "are deleted")
	})
}
