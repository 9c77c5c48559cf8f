package commandtest

import (
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestKMIPSettingsFitTheListener(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startKMIPNode(t, "--kmip-name=kmip.example.com")
		_, port, _ := net.SplitHostPort(n.kmip)
		n.wantCreation("named", "kmip.example.com:"+port+"\n", "", "--server=kmip.example.com")
		n.wantCreation("unnamed", "other.example.com:1\n", "added to kmip.name", "--server=other.example.com:1")

		caFile, certFile, keyFile := testkit.WriteServerCertificate(t, t.TempDir(), "*.kms.example.com")
		n.stop()
		n.serveKMIP("--tls-cert", certFile, "--tls-key", keyFile, "--kmip-name=192.0.2.9")
		n.env["AWS_CA_BUNDLE"] = caFile
		for _, host := range []string{"eu.kms.example.com", "192.0.2.9"} {
			if _, err := n.connectTo(host, n.wantCreation(host, host, "", "--server", host)).create(); err != nil {
				t.Errorf("with tls.cert, as %s: %v", host, err)
			}
		}
		n.stop()
		n.serveKMIP("--kmip-cert", certFile, "--kmip-key", keyFile)
		n.wantCreation("leaf", "/server-ca.pem\n", "does not include its root CA")
		n.stop()
		n.serveKMIP("--kmip-cert", n.writeFile(slices.Concat(n.readFile(certFile), n.readFile(caFile)), n.dir, "chain.pem"), "--kmip-key", keyFile)
		dir := n.wantCreation("nas", "/server-ca.pem\n", "", "--product=truenas", "--server=localhost")
		if !slices.Equal(n.readFile(dir, "server-ca.pem"), slices.Concat(n.readFile(caFile), n.readFile(dir, "ca.pem"))) {
			t.Error("TrueNAS does not get both CAs")
		}
		n.stop()
		n.serve()
		n.env["AWS_ENDPOINT_URL_KMS"] = "https://" + n.api
		n.wantCreation("early", ":5696\n", "Set kmip.listen")
	})
}

// wantCreation creates a client, and checks a part of its settings and of its warning, if any.
func (n *kmipNode) wantCreation(name, setting, warning string, args ...string) (dir string) {
	n.t.Helper()
	dir, got := n.createClient(name, args...)
	if !strings.Contains(got.out, setting) || !strings.Contains(got.err, warning) || warning == "" && strings.Contains(got.err, "Warning") {
		n.t.Errorf("%s: want %q and the warning %q, got %+v", name, setting, warning, got)
	}
	return dir
}
