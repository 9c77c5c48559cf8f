package clients_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// vault initializes a server with the page's seal, and moves it to new material. After a restart it must unseal
// automatically, and accept the new recovery keys.
func (a application) vault(t *testing.T, dir string) {
	findTool(t, "vault")
	address := testport.Addr(t)
	a.run(t, dir, "kmsd key create vault\n")
	a.write(t, dir, "seal.hcl", strings.Replace(a.get(t, manual.Tools, "Vault and OpenBao auto-unseal", "hcl"), "alias/orders", "alias/vault", 1))
	a.write(t, dir, "server.hcl", fmt.Sprintf(`disable_mlock = true
disable_clustering = true
storage "file" { path = "data" }
listener "tcp" {
  address     = %q
  tls_disable = true
}
`, address))
	awaitHealth := func(what string, status int) {
		t.Helper()
		await(t, what, func() bool {
			res, err := http.Get("http://" + address + "/v1/sys/health")
			return err == nil && res.Body.Close() == nil && res.StatusCode == status
		})
	}
	const server = "export SSL_CERT_FILE=$AWS_CA_BUNDLE\nunset AWS_CA_BUNDLE AWS_ENDPOINT_URL\nexec vault server -config=server.hcl -config=seal.hcl\n"
	stop := realcluster.StartDaemon(t, a.shell(t.Context(), dir, server)).Kill
	awaitHealth("an uninitialized Vault", http.StatusNotImplemented)
	initialized := a.run(t, dir, "vault operator init -address=http://"+address+"\n")
	wantShown(t, initialized, `Recovery Key 1`)
	awaitHealth("an unsealed Vault", http.StatusOK)

	client := fmt.Sprintf("export VAULT_ADDR=http://%s VAULT_TOKEN=%s\n", address, regexp.MustCompile(`hvs\.\S+`).FindString(initialized))
	steps := a.get(t, manual.Tools, "Move Vault to new material", "sh")
	rekeyed := a.run(t, dir, client+"kmsd key rotate vault\n"+withRecoveryKeys(steps, initialized)+"kmsd key retire-material vault --yes\n")
	stop()
	realcluster.StartDaemon(t, a.shell(t.Context(), dir, server))
	awaitHealth("an unsealed Vault after the restart", http.StatusOK)
	wantShown(t, a.run(t, dir, client+withRecoveryKeys(steps, rekeyed)), `Key 5: `)
}

// withRecoveryKeys repeats each command that would prompt, with one of the first three keys that Vault has printed.
func withRecoveryKeys(steps, printed string) (script string) {
	for line := range strings.Lines(steps) {
		command := strings.TrimSpace(line)
		if strings.Contains(command, "-init") {
			script += "nonce=$(" + command + " | awk '$1 == \"Nonce\" { print $2 }')\n"
			continue
		}
		for _, key := range regexp.MustCompile(`Key \d: (\S+)`).FindAllStringSubmatch(printed, 3) {
			script += command + ` -nonce="$nonce" ` + key[1] + "\n"
		}
	}
	return script
}
