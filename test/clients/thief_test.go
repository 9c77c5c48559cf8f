package clients_test

import (
	"bytes"
	"crypto/ecdsa"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testport"
	"github.com/kmsd/kmsd/wire/admin"
)

// The headings of the procedures for a stolen operator credential.
const (
	revokeCredential = "Revoke the credential"
	checkCustody     = "Check whether keys were copied"
	closeKeyAccess   = "Close the thief's access to keys"
	rollBackTheft    = "Roll back the thief's changes"
	finishRollback   = "After the rollback"
	returnToService  = "Return to service"
)

// What no credential may achieve with api.custody: socket.
const (
	opensBackup    = "the thief's identity opens a backup"
	changedMembers = "the members have changed"
	changedKept    = "a protected response has changed: "
)

// TestStolenOperatorCredential makes the calls of testdata/thief.txt with the root access key, and then
// follows docs/operate/stolen-operator.md.
func TestStolenOperatorCredential(t *testing.T) {
	t.Parallel()
	x := newTheft(t, "socket")
	x.tryProxies()
	if harm := x.steal(); len(harm) > 0 {
		t.Fatalf("with api.custody: socket, %q", harm)
	}
	x.lockOperatorOut()

	d := openDocument(t, manual.StolenOperator)
	wantShown(t, d.run(t, x.site, revokeCredential), `(?s)secret +replaced.*CreateAccessKey +thief`)
	if x.findsExport(d) {
		t.Error("the procedure finds a change of the recipients that was refused")
	}
	x.site.answer = "remove"
	d.run(t, x.site, rollBackTheft)
	x.site.answer = ""
	x.do(parseTheftRow("open sts:GetCallerIdentity", 0)) // which is why the page repeats its first steps
	d.run(t, x.site, finishRollback)
	d.run(t, x.site, returnToService)

	for _, r := range readTheftRows("open") {
		if answer, ok := x.try(r); ok {
			t.Errorf("the thief can still call %v as %q: %s", r, r.options["as"], answer)
		}
	}
	x.credentials["root"] = x.shownCredential()
	for _, r := range x.changed("lost", "kept") {
		t.Errorf("%v is not restored", r)
	}
	x.restoreNewerKey()
}

// TestStolenOperatorCredentialWithNetworkCustody shows that the same checks notice what the setting prevents.
func TestStolenOperatorCredentialWithNetworkCustody(t *testing.T) {
	t.Parallel()
	x := newTheft(t, "network")
	harm := x.steal()
	expect(t, "the harm", []string{opensBackup, changedMembers, changedKept + "GetCallerIdentity", changedKept + "ListJoinTokens"}, harm)
	d := openDocument(t, manual.StolenOperator)
	d.run(t, x.site, revokeCredential)
	if !x.findsExport(d) {
		t.Error("the procedure does not find the change of the recipients")
	}
}

// A theft is a site whose root access key someone else has too.
type theft struct {
	t      *testing.T
	site   *site
	random *rand.Rand
	kmip   string // the address of kms1's listener
	// identity and issuer are the thief's.
	identity *age.X25519Identity
	issuer   *fakeissuer.Issuer

	vars        map[string]string
	credentials map[string]*aws.Credentials
	clientKeys  map[string]*ecdsa.PrivateKey
	// before has the responses from before the theft, by row.
	before map[string]string
}

// installWithCustody follows the installation guide with more flags for kms1. socket is the default, and needs no flag.
func installWithCustody(t *testing.T, s *site, custody, flags string) {
	t.Helper()
	shared := "--drain 100ms --oidc-networks 127.0.0.0/8"
	if custody != "socket" {
		shared += " --api-custody " + custody
	}
	s.shown["--api-name "] = shared + " --api-name "
	s.shown["--init "] = "--init " + flags + " "
	install := openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin} {
		install.run(t, s, section)
	}
}

func newTheft(t *testing.T, custody string) *theft {
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity := valueOf(age.GenerateX25519Identity())
	x := &theft{
		t: t, site: newSite(t), random: rand.New(rand.NewPCG(sweep.Seed(t), 0)), kmip: testport.Addr(t),
		identity: identity, issuer: fakeissuer.New(t),
		vars: map[string]string{}, clientKeys: map[string]*ecdsa.PrivateKey{}, before: map[string]string{},
	}
	installWithCustody(t, x.site, custody, "--kmip-listen "+x.kmip)
	x.credentials = map[string]*aws.Credentials{"root": x.shownCredential()}
	x.vars["rootKey"] = x.credentials["root"].AccessKeyID
	x.vars["kms3"] = memberOf(x.site.run(t, "kms3", "the node's ID", "sudo kmsd status --json\n"), "nodeId")
	x.site.run(t, "admin", "an administrator", "kmsd user create ada --admin --endpoint https://kms1.example.com:9400 >ada.env\n")
	for _, r := range readTheftRows("make") {
		x.do(r)
	}
	x.site.run(t, "kms1", "a closed account", "sudo kmsd account close 333344445555\n")
	x.awaitRegularBackup()
	for _, r := range readTheftRows("lost", "kept") {
		x.before[r.String()] = x.do(r)
	}
	x.do(parseTheftRow("make kms:CreateKey | | newer=Arn", 0))
	x.do(parseTheftRow(`make kms:Encrypt | "KeyId":"$newer","Plaintext":"bmV3" | newerBlob=CiphertextBlob`, 0))
	x.vars["token"] = memberOf(x.site.run(t, "kms1", "a token to revoke", "sudo kmsd token create --json\n"), "tokenId")
	return x
}

// shownCredential returns the access key that a command has printed last.
func (x *theft) shownCredential() *aws.Credentials {
	c := x.site.cluster("")
	return &aws.Credentials{AccessKeyID: c.accessKeyID, SecretAccessKey: c.secret}
}

// backupFiles returns the automatic backups of all nodes.
func (x *theft) backupFiles() []string {
	return valueOf(filepath.Glob(filepath.Join(x.site.dir, "kms?", "var/backups/kmsd/*.backup")))
}

// awaitRegularBackup makes the next daily backup due: a new leader writes one if it finds none.
func (x *theft) awaitRegularBackup() {
	for _, name := range []string{"kms3", "kms2", "kms1"} {
		x.site.run(x.t, name, "the next day", "rm -f /var/backups/kmsd/*.backup\nsudo systemctl restart kmsd\n")
	}
	await(x.t, "a regular backup", func() bool {
		regular := slices.DeleteFunc(x.backupFiles(), func(path string) bool { return strings.Contains(path, "-extra-") })
		if len(regular) > 0 {
			x.vars["regular"] = regular[0]
		}
		return len(regular) > 0
	})
}

// steal makes the thief's calls in a random order, with a download after each. It returns the harm that
// api.custody: socket must prevent.
func (x *theft) steal() (harm []string) {
	members := x.members()
	download := parseTheftRow("call GetBackup GET /v1/backup", 0)
	var files [][]byte
	for _, r := range shuffleGroups(x.random, readTheftRows("call")) {
		x.do(r)
		files = append(files, []byte(x.do(download)))
	}
	await(x.t, "a certificate of the thief's CA", func() bool { // a node looks for a new CA every two seconds
		status := x.site.run(x.t, "admin", "the status", "kmsd status --endpoint https://kms1.example.com:9400 2>&1 || true\n")
		return strings.Contains(status, "certificate signed by unknown authority")
	})
	for _, path := range x.backupFiles() {
		files = append(files, valueOf(os.ReadFile(path)))
	}
	if slices.ContainsFunc(files, x.opens) {
		harm = append(harm, opensBackup)
	}
	if !slices.Equal(x.members(), members) {
		harm = append(harm, changedMembers)
	}
	for _, r := range x.changed("kept") {
		harm = append(harm, changedKept+r.operation)
	}
	lost := x.changed("lost")
	for _, r := range readTheftRows("lost") {
		if !slices.ContainsFunc(lost, func(other theftRow) bool { return other.String() == r.String() }) {
			x.t.Errorf("the thief's calls had no effect on %v", r)
		}
	}
	return harm
}

func (x *theft) opens(file []byte) bool {
	_, err := valueOf(backup.Read(bytes.NewReader(file))).Root(x.identity)
	return err == nil
}

func (x *theft) members() (ids []string) {
	var list admin.ListMembersResponse
	if err := json.Unmarshal([]byte(x.do(parseTheftRow("call ListMembers GET /v1/members", 0))), &list); err != nil {
		x.t.Fatal(err)
	}
	for _, m := range list.Members {
		ids = append(ids, m.MemberID)
	}
	return ids
}

// changed returns the reads whose responses differ from those before the theft.
func (x *theft) changed(kinds ...string) []theftRow {
	return slices.DeleteFunc(readTheftRows(kinds...), func(r theftRow) bool {
		answer, _ := x.try(r)
		return answer == x.before[r.String()]
	})
}

// lockOperatorOut makes the thief's last calls, and gives admin the files that the procedure asks for.
func (x *theft) lockOperatorOut() {
	for _, r := range readTheftRows("last", "open") {
		x.do(r)
	}
	x.site.refuses(x.t, "admin", "kmsd status --endpoint https://kms1.example.com:9400", `certificate`)
	if err := os.Link(x.vars["regular"], filepath.Join(x.site.hosts["admin"].home, "kmsd.backup")); err != nil {
		x.t.Fatal(err)
	}
	x.site.run(x.t, "admin", "the identity", "echo AGE-SECRET-KEY-1EXAMPLE >recovery.txt\n")
}

// findsExport reports whether the procedure's search shows a successful change of the recipients.
func (x *theft) findsExport(d *document) bool {
	for record := range strings.Lines(d.run(x.t, x.site, checkCustody)) {
		if memberOf(record, "eventName") == "SetBackupRecipients" && memberOf(record, "errorCode") == "" {
			return true
		}
	}
	return false
}

// restoreNewerKey brings back a key that the operator made after the backup, as the page says.
func (x *theft) restoreNewerKey() {
	const flags = " before-restore-*.backup --recovery-identity recovery.txt --endpoint https://kms1.example.com:9400"
	x.site.refuses(x.t, "admin", "kmsd backup compare"+flags, x.vars["newer"])
	x.site.run(x.t, "admin", "a newer key", x.expand("kmsd restore"+flags+" --key $newer\nkmsd key enable $newer\n"))
	x.do(parseTheftRow(`make kms:Decrypt | "CiphertextBlob":"$newerBlob"`, 0))
}
