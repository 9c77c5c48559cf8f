//go:build slow

package adoption

import (
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// testAgentFailures uses one process and one agent throughout. The agent knows only the first node.
func testAgentFailures(u *user) {
	const ckrFunctionFailed = 6
	// The session is valid for as long as its file exists.
	u.write("session.sh", `set -e; . ./session.env
printf '{"Version":1,"AccessKeyId":"%s","SecretAccessKey":"%s","Expiration":"%s"}' $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY $(date -u +%FT%TZ)`)
	u.write("agent.conf", "[profile agent]\ncredential_process = sh session.sh\n")
	u.run(0, `kmsd key create k --type signing; kmsd app create failing --no-rights --env-file session.env; kmsd key share k --app failing --only sign`)
	agent := u.start("env -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY AWS_CONFIG_FILE=agent.conf kmsd pkcs11-agent --profile agent --endpoint $AWS_ENDPOINT_URL --key k --socket k.sock", "listening")
	program := startSigningProgram(u, buildSigningProgram(u), filepath.Join(u.shell.Dir, "k.sock"))
	signatures := 0
	works := func() {
		u.Helper()
		realcluster.Until(u, "a signature", func() bool { return program.sign(1) == 0 })
		signatures++
	}
	fails := func(cause string) {
		u.Helper()
		began := time.Now()
		if result := program.sign(1); result != ckrFunctionFailed || time.Since(began) > 20*time.Second { // the limit is 10 seconds, and other commands wait for 30
			u.Errorf("%s: got %d after %v", cause, result, time.Since(began))
		}
		u.await(agent, cause)
	}
	works()

	u.run(0, "kmsd key disable k --yes")
	fails("is disabled")
	u.run(0, "kmsd key enable k")
	works()

	u.run(0, "mv session.env expired.env")
	fails("no AWS credentials")
	u.run(0, "mv expired.env session.env")
	works()

	// A tool writes a credential into the profile, and later replaces it.
	const save = `printf '[profile agent]\naws_access_key_id=%s\naws_secret_access_key=%s\n' $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY >agent.conf`
	u.run(0, "mv session.env expired.env; AWS_ACCESS_KEY_ID=AKIAEXPIREDEXPIRED00; "+save)
	realcluster.Until(u, "the new profile to be read", func() bool {
		return program.sign(1) != 0 && strings.Contains(agent.Output(), "rejected the credentials")
	})
	u.run(0, ". ./expired.env; "+save)
	works()
	u.wantSignatures("failing", signatures)

	node := u.cluster.Nodes[0]
	u.cluster.Kill(node)
	fails("connection refused")
	u.cluster.Restart(node)
	works()

	u.cluster.Signal(node, syscall.SIGSTOP)
	fails("no response in time")
	u.cluster.Signal(node, syscall.SIGCONT)
	works()
}
