//go:build drill

package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/bucket"
)

// home is the operator's directory on every machine. The user kmsd cannot enter it.
const home = "/home/drill"

// furnish creates the files of a machine on which the package is installed. testdata/drill/on mounts them.
func (o *operator) furnish(m *member) {
	const script = `mkdir -p "$0" && cd "$0"
		mkdir -p ../backups etc/kmsd etc/systemd/system media usr/local/bin var/lib home
		mkdir -m 1777 var/tmp
		install -d -m 700 -o drill -g drill home/drill
		ln "$1"/kmsd "$1"/kmsd-pkcs11 usr/local/bin || cp "$1"/kmsd "$1"/kmsd-pkcs11 usr/local/bin
		ln -s /run/drill/systemctl usr/local/bin
		ln -s /run/drill/kmsd .`
	out, err := exec.Command("sh", "-ec", script, m.dir, filepath.Dir(binary)).CombinedOutput()
	must(o.t, "creating a machine: "+string(out), 0, err)
}

// newMachine prepares a host for kmsd setup. The member's commands and its server run there.
func (o *operator) newMachine() *member {
	m := o.newMember()
	o.furnish(m)
	m.data, m.config, m.program, m.env = m.dir+doctor.DefaultData, doctor.DefaultConfig, m.dir+"/kmsd", nil
	m.wrapper = []string{scripts + "/on", m.dir, scripts + "/service"}
	for name, text := range o.files {
		must(o.t, "writing "+name, 0, os.WriteFile(filepath.Join(m.dir, "etc/kmsd", name), []byte(text+"\n"), 0o600))
	}
	o.asRoot(m, o.prepare)
	if o.root.APICAFile != "" {
		o.handOver(m)
	}
	return m
}

// asRoot runs a script that belongs to the installation or the accident, not to the repair.
func (o *operator) asRoot(m *member, script string) string {
	o.t.Helper()
	out, err := exec.Command(scripts+"/on", m.dir, "sh", "-ec", script).CombinedOutput()
	must(o.t, script+": "+string(out), 0, err)
	return string(out)
}

func (o *operator) onEveryMachine(script string) {
	for _, m := range o.members {
		o.asRoot(m, script)
	}
}

// give puts a file that only the operator can read into their home directory.
func (o *operator) give(m *member, name, text string) {
	must(o.t, "writing "+name, 0, os.WriteFile(filepath.Join(m.dir, home, name), []byte(text), 0o600))
	o.asRoot(m, "chown drill: "+name)
}

// handOver copies the API's CA and the recovery identity to a machine.
func (o *operator) handOver(m *member) {
	copyDir(o.t, o.root.APICAFile, m.dir+operatorCA)
	o.give(m, "recovery.txt", o.root.RecoveryIdentity+"\n")
}

// operatorCA is where docs/operate/bad-day.md has the operator put the API's CA.
const operatorCA = "/etc/kmsd/kmsd-ca.pem"

var printedJoin = regexp.MustCompile(`(?m)^  (echo kmsd1\..*)$`)

// install sets up three nodes as docs/operate/install.md does, and a workstation.
func (o *operator) install() {
	first := o.newMachine()
	o.asRoot(first, "for holder in ada bo cy; do age-keygen -o $holder.key; age-keygen -y $holder.key >$holder.pub; done")
	// The file belongs to the operator, and setup prints the secrets as the service's user.
	out := o.mustRun(first, "umask 022; sudo kmsd setup --init"+o.initFlags+" >setup.txt && stat -c 'file mode %a' setup.txt && cat setup.txt")
	wantText(o.t, out, "file mode 640")
	o.saveSecrets(first, out)
	o.handOver(first)
	o.startNew(first)
	for _, line := range printedJoin.FindAllStringSubmatch(out, -1) {
		m := o.newMachine()
		o.mustRun(m, line[1])
		o.startNew(m)
	}

	o.workstation = &member{f: o.deployment, name: "admin", dir: filepath.Join(o.dir, "admin")}
	o.furnish(o.workstation)
	o.handOver(o.workstation)
	if o.store != nil {
		o.give(o.workstation, "aws.conf", "[profile store]\naws_access_key_id = "+bucket.AccessKeyID+"\naws_secret_access_key = secret\n")
		o.give(o.workstation, "store-ca.pem", textOf(o.t, o.store.CA))
		o.asRoot(o.workstation, "install -D -o drill aws.conf .aws/config && cat store-ca.pem >>"+operatorCA)
	}
	o.awaitVoters(3)
	o.ran, o.saw = "", ""
}

// saveSecrets reads what kmsd setup --init has printed.
func (o *operator) saveSecrets(m *member, out string) {
	after := func(label string) string {
		found := regexp.MustCompile(label + ` +(\S*[^\s.])`).FindStringSubmatch(out)
		if found == nil {
			o.t.Fatalf("kmsd setup has not printed %q:\n%s", label, out)
		}
		return found[1]
	}
	o.root = initOutput{
		ClusterID: after("Created cluster"), AccountID: after("operator account"), APICAFile: filepath.Join(o.dir, "kmsd-ca.pem"),
		AccessKeyID: after("access key id"), SecretAccessKey: after("secret access key"),
	}
	if strings.Contains(o.initFlags, "--holder") {
		o.root.RecoveryIdentity = o.asRoot(m, "age -d -i ada.key shares/ada.age; age -d -i cy.key shares/cy.age")
	} else {
		o.root.RecoveryIdentity = after("recovery identity")
	}
	ca := o.ca
	if ca == "" {
		ca = textOf(o.t, m.dir, after("for AWS_CA_BUNDLE, is"))
	}
	o.trusted.AppendCertsFromPEM([]byte(ca))
	must(o.t, "saving the CA", 0, os.WriteFile(o.root.APICAFile, []byte(ca), 0o644))
}

// completeSetup adds to a kmsd setup command that it must not start the node. On a machine without a
// configuration, it also adds the machine's addresses and the other nodes' flags.
func (o *operator) completeSetup(m *member, line string) string {
	flags := []string{"--no-start"}
	if _, err := os.Stat(m.dir + m.config); err != nil {
		flags = slices.Concat(flags, o.flags, []string{"--cluster-listen " + m.cluster, "--api-listen " + m.api, "--metrics-listen " + m.metrics})
	}
	flags = slices.DeleteFunc(flags, func(flag string) bool { return strings.Contains(line+" ", " "+strings.Fields(flag)[0]+" ") })
	return strings.Replace(line, " kmsd setup ", " kmsd setup "+strings.Join(flags, " ")+" ", 1)
}

// startNew starts a node that kmsd setup has just created.
func (o *operator) startNew(m *member) {
	startAll(m)
	m.id = m.nodeID()
}

var sealSetting = regexp.MustCompile(`(?m)^seal: .*$`)

// editSeal copies the last seal on the operator's screen into a machine's configuration.
func (o *operator) editSeal(m *member) {
	printed := sealSetting.FindAllString(o.saw, -1)
	if len(printed) == 0 {
		o.t.Fatal("the advice is to edit the settings, but no command has printed one")
	}
	text := sealSetting.ReplaceAllLiteralString(textOf(o.t, m.dir, m.config), printed[len(printed)-1])
	must(o.t, "editing the configuration", 0, os.WriteFile(m.dir+m.config, []byte(text), 0))
}
