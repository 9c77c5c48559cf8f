package commandtest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// On Debian, the host's name resolves to a loopback address, so the node advertises an IP address.
func TestSetupCertifiesHostName(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	h.addProgram("hostname")
	args := h.fileSeal("--api-name", "kms.example.com")
	h.initAlone(args...)
	if text := h.read("etc/kmsd.yaml"); !strings.Contains(text, "- kms.example.com\n    - kms1.example.com\n") {
		t.Errorf("want the shared name and the host's:\n%s", text)
	}
	if out := h.setup(cli.ExitOK, `already is a node.*--join .* --api-name kms.example.com `, args...); strings.Contains(out, "kms1") {
		t.Errorf("other nodes would get this host's name:\n%s", out)
	}
}

func TestSetupCreatesNoKeyInMemory(t *testing.T) {
	t.Parallel()
	h, disk := newMachine(t).newSetupHost(), t.TempDir()
	if !doctor.InMemory(h.dir) || doctor.InMemory(disk) {
		testhost.Lacks(t, "one directory in RAM and one on a disk")
	}
	args := []string{"--data", disk, "--seal", "file:" + h.path("keys/seal.key")}
	h.setup(cli.ExitUsage, `would be in RAM`, append(args, "--init")...)
	h.write("keys/seal.key", strings.Repeat("k", 32))
	h.initAlone(args...)
}

func TestSetupJoinsAfterCancelledInit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		first, second := m.newSetupHost(), m.newSetupHost()
		token := joinLine.FindStringSubmatch(first.setup(cli.ExitOK, "", first.fileSeal("--init")...))[1]
		discarded, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		second.must(err)
		defer discarded.Close()
		if run(t.Context(), second.args(second.fileSeal("--init")), second.process(discarded, &testtext.Buffer{})) == cli.ExitOK {
			t.Fatal("a second cluster was created")
		}
		first.serve()
		second.setup(cli.ExitOK, `Joined the cluster`, "--join", first.clusterAddr, "--token", token)
	})
}

func TestSetupExplainsUnreachableMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newSimulatedMachine(t).newSetupHost()
		h.setup(cli.ExitFailed, `that kmsd server runs there`,
			h.fileSeal("--join", h.freeAddr(), "--wait", "1s", "--token", trust.NewToken([32]byte{}).Text())...)
	})
}

func TestNoNodeJoinsAWebServer(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer web.Close()
	address := web.Listener.Addr().String()
	token := trust.NewToken([32]byte{}).Text()

	h := newMachine(t).newSetupHost()
	h.setup(cli.ExitFailed, address, h.fileSeal("--join", address, "--wait", "1s", "--token", token)...)
	n := newTestNode(t, "")
	n.wantExit(cli.ExitFailed, address, "join", "--wait", "1s", "--token", token, address)
}
