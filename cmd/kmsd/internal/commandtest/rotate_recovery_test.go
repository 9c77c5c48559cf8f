package commandtest

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	printedIdentity = `(?s).*AGE-SECRET-KEY-PQ-1.*`
	endsSplit       = "Warning: .* ends any split into shares.*--holder.\n"
)

// No identity is printed for a caller that the cluster refuses.
func TestRotateRecoveryIsRefusedBeforeItPrints(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.wantReady(n.https(n.created.CAFile))
		recipient := func() string {
			n.asRoot()
			return regexp.MustCompile(`age1\w+`).FindString(n.want(cli.ExitOK, `(?s).*age1.*`, "", "status", "--json").out)
		}
		before := recipient()
		n.iam("CreateUser", "UserName", "ana")
		key := regexp.MustCompile(`<AccessKeyId>([^<]+)|<SecretAccessKey>([^<]+)`).FindAllStringSubmatch(n.iam("CreateAccessKey", "UserName", "ana"), 2)

		n.asRoot()
		n.env["AWS_SECRET_ACCESS_KEY"] = strings.Repeat("x", 40)
		n.want(cli.ExitRefused, "", endsSplit+"kmsd: InvalidSignatureException: .*\n.*add --no-sign-request\n", "rotate-recovery", "--keep-root")
		id, secret := key[0][1]+key[1][1], key[0][2]+key[1][2]
		n.useKey(id, secret)
		n.want(cli.ExitRefused, "", endsSplit+"kmsd: AccessDeniedException: .*kmsd:SetRecoveryRecipient.*\n  To see why: .*\n", "rotate-recovery", "--keep-root")
		n.want(cli.ExitRefused, "", endsSplit+"kmsd: AccessDeniedException: .*\n.*\n", "rotate-recovery", "--keep-root", "--json")
		if got := recipient(); got != before {
			t.Errorf("backups are encrypted to %s, want %s", got, before)
		}

		n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "rotate", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:SetRecoveryRecipient","Resource":"*"}}`)
		n.useKey(id, secret)
		got := n.want(cli.ExitOK, printedIdentity, endsSplit, "rotate-recovery", "--keep-root", "--json")
		if after := recipient(); after == before || !strings.Contains(got.out, `"`+after+`"`) {
			t.Errorf("backups are encrypted to %s, which was not printed", after)
		}
	})
}

// If the change itself fails, the identity has been printed, and the error says whether to keep it.
func TestRotateRecoveryFailsAfterItPrints(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.useKey("AKIAAAAAAAAAAAAAAAAA", "secret")
	const lost, invalid = "", "ValidationException"
	for _, tt := range []struct {
		probe, change string // the errors with which they are answered
		code          int
		out, err      string
	}{
		{lost, lost, cli.ExitFailed, "", endsSplit + "kmsd: no answer from .*closed\n"},
		{invalid, lost, cli.ExitUnknown, printedIdentity, endsSplit + "kmsd: it is not known .*\n  Keep the old recovery identity as well as this one.*\n"},
		{invalid, "AccessDeniedException", cli.ExitRefused, printedIdentity, endsSplit + "kmsd: AccessDeniedException.*\n  Discard the identity .*\n"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			code := tt.change
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), admincmd.ProbeRecipient) {
				code = tt.probe
			}
			if code == lost {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"__type":%q}`, code)
		}))
		n.want(tt.code, tt.out, tt.err, "rotate-recovery", "--keep-root", "--post-quantum", "--endpoint", server.URL)
		n.want(tt.code, tt.out, tt.err, "rotate-recovery", "--keep-root", "--post-quantum", "--endpoint", server.URL, "--json")
		server.Close()
	}
}
