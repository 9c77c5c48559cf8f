package commandtest

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func (n *testNode) addUnbackedKey() {
	n.t.Helper()
	n.asRoot()
	if _, err := n.kms().CreateKey(n.t.Context(), &awskms.CreateKeyInput{}); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) wantUnbackedKeys(count string) {
	n.t.Helper()
	n.want(cli.ExitOK, `(?s).*\nIn no backup +`+count+` key.*`, "", "status")
}

// backupThrough runs kmsd backup create through a proxy to the admin socket. intercept reports whether it has responded.
func (n *testNode) backupThrough(path string, intercept func(http.ResponseWriter, *http.Request) bool) result {
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "localhost"
			r.Out.Header.Del("Authorization")
		},
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", filepath.Join(n.data, "admin.sock"))
		}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	return n.run("backup", "create", "-o", path, "--endpoint", server.URL)
}

func TestBackupCountsOnceSaved(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	n.serve()
	n.addUnbackedKey()
	dir := t.TempDir()
	path := filepath.Join(dir, "taken")
	got := n.backupThrough(path, func(http.ResponseWriter, *http.Request) bool { return os.MkdirAll(path, 0o700) != nil })
	if got.code != cli.ExitFailed || !strings.Contains(got.err, "writing "+path) {
		t.Errorf("a file that cannot be saved: %+v", got)
	}
	n.wantUnbackedKeys("1")

	path = filepath.Join(dir, "unconfirmed")
	got = n.backupThrough(path, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPost {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return r.Method == http.MethodPost
	})
	if _, err := os.Stat(path); err != nil || got.code != cli.ExitOK || !strings.Contains(got.err, "Run kmsd backup create again") {
		t.Errorf("a failed confirmation: %+v, %v", got, err)
	}
	n.wantUnbackedKeys("1")
	n.want(cli.ExitOK, `.*\n`, "", "backup", "create", "-o", filepath.Join(dir, "again"))
	n.wantUnbackedKeys("0")
}

func (n *testNode) socketClient() *adminclient.Client {
	n.t.Helper()
	client, err := adminclient.New(adminclient.Config{Socket: filepath.Join(n.data, "admin.sock"), Dial: n.transport().DialContext})
	if err != nil {
		n.t.Fatal(err)
	}
	return client
}

func (n *testNode) fetchReceipt() string {
	n.t.Helper()
	var file bytes.Buffer
	if err := n.socketClient().Backup(n.t.Context(), &admin.GetBackupRequest{Confirm: new(true)}, &file); err != nil {
		n.t.Fatal(err)
	}
	header, err := backup.PeekHeader(&file)
	if err != nil {
		n.t.Fatal(err)
	}
	return header.Receipt
}

func (n *testNode) wantReceiptRefused(receipt, reason string) {
	n.t.Helper()
	if _, err := n.socketClient().Do(n.t.Context(), admin.ConfirmBackup, &admin.ConfirmBackupRequest{Receipt: receipt}); err == nil || !strings.Contains(err.Error(), reason) {
		n.t.Errorf("%s: got %v, want %q", receipt, err, reason)
	}
}

func TestBackupReceipts(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		other := n.joined()
		time.Sleep(time.Minute)
		n.addUnbackedKey()
		receipt := n.fetchReceipt()
		n.addUnbackedKey()
		for _, c := range []struct {
			field         int
			value, reason string
		}{
			{0, "abc", "history"}, {1, "9000000", "history"}, {3, "another", "history"},
			{0, "?", "Validation"}, {1, "0", "Validation"}, {2, "0", "Validation"}, {3, "a b", "Validation"},
		} {
			fields := strings.Split(receipt, ":")
			fields[c.field] = c.value
			other.wantReceiptRefused(strings.Join(fields, ":"), c.reason)
		}
		n.wantUnbackedKeys("2")
		if _, err := other.socketClient().Do(t.Context(), admin.ConfirmBackup, &admin.ConfirmBackupRequest{Receipt: receipt}); err != nil {
			t.Fatal(err)
		}
		n.wantUnbackedKeys("1") // the second key is not in the file

		//lint:ignore SA1019 Recovery identities are X25519 keys.
		identity, err := age.GenerateX25519Identity()
		if err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, "(?s).*root key was kept.*", "", "backup", "recipients", "--keep-root", "--yes", identity.Recipient().String())
		other.wantReceiptRefused(receipt, "new recipient")
		n.wantUnbackedKeys("2")

		receipt = other.fetchReceipt()
		n.stop()
		time.Sleep(time.Minute)
		other.want(cli.ExitOK, "(?s).*", "(?s).*", "stale-reads", "start")
		if got := other.fetchReceipt(); got != "" {
			t.Errorf("a stale backup has the receipt %s", got)
		}
		other.wantReceiptRefused(receipt, "ServiceUnavailable")
	})
}
