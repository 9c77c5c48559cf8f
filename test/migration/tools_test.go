//go:build slow

package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// newOperatorWithKeys starts after the page's step 2.
func newOperatorWithKeys(t *testing.T) *operator {
	o := newOperator(t)
	o.aws.cluster.NewKey("alias/shop")
	o.kmsd.cluster.NewKey("alias/shop")
	o.nameKeys()
	return o
}

func TestSOPS(t *testing.T) {
	o := newOperatorWithKeys(t)
	const plaintext = "password: hello\n"
	o.write("secrets.yaml", plaintext)
	o.run(`AWS_PROFILE=aws sops encrypt --kms "$OLD" --in-place secrets.yaml`)
	// A reader knows one service, under a profile of another name.
	readWith := func(s *side) string {
		o.write("reader", strings.Replace(s.profile(root), s.name, "reader", 1))
		return "AWS_CONFIG_FILE=reader AWS_PROFILE=reader sops decrypt secrets.yaml"
	}
	move := func() {
		keys := strings.NewReplacer("OLD", o.from.key("shop"), "NEW", o.to.key("shop"))
		o.write(".sops.yaml", keys.Replace(manual.Block(t, o.section("## SOPS"), "yaml")))
		steps := o.steps("## SOPS")
		retire := len(steps) - 1
		for _, step := range steps[:retire] {
			o.follow(step)
			o.wantOutput(readWith(o.from), plaintext)
		}
		o.wantOutput(readWith(o.to), plaintext)
		o.follow(steps[retire])
		o.wantOutput(readWith(o.to), plaintext)
		o.wantFailure(readWith(o.from), "Failed to get the data key")
	}
	move()
	o.turnBack()
	move()
}

const vaultSettings = `disable_mlock = true
disable_clustering = true
storage "file" { path = "data" }
listener "tcp" {
  address     = %q
  tls_disable = true
}
`

type vault struct {
	*operator
	address     string
	server      *realcluster.Daemon
	recoveryKey string
}

func TestVaultSeal(t *testing.T) {
	v := &vault{operator: newOperatorWithKeys(t), address: testport.Addr(t)}
	v.env = append(v.env, "VAULT_ADDR=http://"+v.address)
	key := v.kmsd.accessKey(root)
	both := strings.NewReplacer("KMSD-ACCESS-KEY-ID", key.AccessKeyID, "KMSD-SECRET-ACCESS-KEY", key.SecretAccessKey).
		Replace(manual.Block(t, v.section("## Vault's seal"), "hcl"))
	const disabled = "  disabled   = \"true\"\n"
	seals := strings.SplitAfter(strings.Replace(both, disabled, "", 1), "}\n")
	awsSeal, kmsdSeal := seals[0], seals[1]
	v.initialize(awsSeal)

	v.restart(kmsdSeal)
	v.awaitLog("failed to unseal core") // the page warns of this

	v.migrate(both, kmsdSeal)
	v.aws.setEnabled(true, "shop")
	v.turnBack()
	v.migrate(awsSeal+strings.Replace(kmsdSeal, "{\n", "{\n"+disabled, 1), awsSeal)
}

func (v *vault) initialize(seal string) {
	v.restart(seal)
	v.awaitHealth(http.StatusNotImplemented)
	var out struct {
		Keys  []string `json:"recovery_keys_hex"`
		Token string   `json:"root_token"`
	}
	check(v.T, json.Unmarshal([]byte(v.run("vault operator init -format=json -recovery-shares=1 -recovery-threshold=1")), &out))
	v.recoveryKey = out.Keys[0]
	v.env = append(v.env, "VAULT_TOKEN="+out.Token)
	v.awaitHealth(http.StatusOK)
	v.run("vault write cubbyhole/db password=hello")
}

// migrate changes the seal. Vault must then unseal and serve its data without the old key.
func (v *vault) migrate(bothSeals, newSeal string) {
	v.restart(bothSeals)
	v.awaitHealth(http.StatusServiceUnavailable)
	unseal := v.steps("## Vault's seal")[0].Command
	v.run(strings.TrimSpace(unseal) + " " + v.recoveryKey) // its prompt needs a terminal
	v.awaitLog("seal migration complete")
	v.awaitHealth(http.StatusOK)
	v.from.setEnabled(false, "shop")
	v.restart(newSeal)
	v.awaitHealth(http.StatusOK)
	v.wantOutput("vault read -field=password cubbyhole/db", "hello")
}

// restart runs the server with AWS's credential in its default profile, in place of an instance's role.
func (v *vault) restart(seals string) {
	if v.server != nil {
		check(v.T, v.server.Stop())
	}
	v.write("vault.hcl", fmt.Sprintf(vaultSettings, v.address)+seals)
	key := v.aws.accessKey(root)
	v.write("vault/.aws/credentials",
		fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", key.AccessKeyID, key.SecretAccessKey))
	cmd := v.command("unset AWS_PROFILE; exec vault server -config=vault.hcl")
	cmd.Env = append(cmd.Env, "HOME="+v.dir+"/vault", "SSL_CERT_FILE="+v.kmsd.cluster.CAFile)
	v.server = realcluster.StartDaemon(v, cmd)
}

func (v *vault) awaitLog(text string) {
	v.await(v.server, text, func() bool { return strings.Contains(v.server.Output(), text) })
}

func (v *vault) awaitHealth(status int) {
	v.await(v.server, fmt.Sprint("status ", status), func() bool {
		response, err := http.Get("http://" + v.address + "/v1/sys/health")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == status
	})
}
