//go:build slow

package adoption

import (
	"fmt"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// sshConfig starts a server for each connection, which needs no port.
const sshConfig = `StrictHostKeyChecking no
UserKnownHostsFile /dev/null
BatchMode yes
IdentityFile none
ProxyCommand $(command -v sshd) -i -f /dev/null -h $HOME/host -o StrictModes=no -o AuthorizedKeysFile=$HOME/.ssh/kmsd.pub -o TrustedUserCAKeys=$HOME/.ssh/kmsd.pub
`

func testSigning(u *user) {
	u.write("ssh.conf", sshConfig)
	u.setenv("SSH_AUTH_SOCK=" + u.shell.Dir + "/.ssh/kmsd.sock")
	u.shell.Replace = []string{"ssh server", "ssh -F ssh.conf server", "-n deploy", "-n root", "ca.pub", ".ssh/kmsd.pub"}
	u.run(0, `mkdir -p /run/sshd; for name in host laptop; do ssh-keygen -qt ed25519 -N '' -f $name; done
git init -q; git config user.name test; git config user.email test@example.com`)
	for i, spec := range []string{"signing", "ECC_NIST_P384", "ECC_NIST_P521", "RSA_2048", "ECC_NIST_EDWARDS25519"} {
		u.setenv(fmt.Sprint("AWS_REGION=us-signing-", i))
		u.follow(manual.Signing, "Start the SSH agent", "signing", spec)
		agent := u.start(manual.Block(u, manual.Read(u, manual.Signing), "sh"), "listening")
		for _, heading := range []string{"Log in", "Sign git commits", "Issue SSH certificates", "Request an X.509 certificate"} {
			u.follow(manual.Signing, heading, "--type signing", "--type "+spec)
		}
		u.run(0, "SSH_AUTH_SOCK= ssh server -i laptop echo hello; stat -c %a $SSH_AUTH_SOCK", `hello\s+600`)
		u.run(0, "openssl req -in release.csr -noout -pubkey | cmp - <(kmsd key public release)")
		switch spec {
		case "RSA_2048":
			u.run(0, "ssh server -o PubkeyAcceptedAlgorithms=rsa-sha2-256 true")
			u.run(255, "ssh-keygen -Us .ssh/kmsd.pub -t ssh-rsa -I laptop laptop.pub", "agent refused")
			u.await(agent, "SHA-1")
		case "ECC_NIST_EDWARDS25519":
			u.run(255, "ssh-keygen -Us .ssh/kmsd.pub -I laptop -n $(seq -s, -f host%g.example.com 200) laptop.pub", "agent refused")
			u.await(agent, "at most 4,096 bytes")
		}
		u.run(1, "ssh-add laptop", "agent refused")
		u.run(255, "kmsd key disable ssh --yes; ssh server true", "agent refused")
		u.await(agent, "is disabled")
		agent.Kill() // the next one replaces its socket
	}
	testRequests(u)
}

func testRequests(u *user) {
	const csr = "kmsd csr --key release "
	u.run(0, csr+`--subject '/C=DE/O=A\/B/CN=Zürich' --san '*.example.com' --san ops@example.com --san 192.0.2.1 --san spiffe://example.com/shop |
openssl req -noout -text -nameopt utf8`, "C=DE, O=A/B, CN=Zürich", `DNS:\*.example.com, email:ops@example.com, IP Address:192.0.2.1, URI:spiffe://example.com/shop`)
	for _, bad := range []string{"''", "CN=a", "/CN=", "/XX=a", "/C=Germany", "/CN=a//", "/DC=ü", "/7.1=a", "/CN=a --san a,b", "/CN=a --san DNS:a", "/CN=a --san ü.example"} {
		u.run(2, csr+"--subject "+bad, "^kmsd: --s")
	}
	u.run(1, "kmsd key create pq --type ML_DSA_44; kmsd csr --key pq --subject /CN=a", "is ML_DSA_44 for SIGN_VERIFY, which this command cannot use")
	u.run(1, "mkdir -m 777 shared; kmsd ssh-agent --key release --socket shared/agent", "other users can write")
}
