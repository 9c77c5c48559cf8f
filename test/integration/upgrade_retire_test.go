//go:build upgrade

package integration_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// shopData is the plaintext of everything under the key.
const shopData = "the shop's data"

// A sharedKey is the key "shop" and all that depends on it. They were created in a cluster version without retirements.
// A nil sharedKey does nothing in the steps that heldUpgradeFrom calls.
type sharedKey struct {
	*deployment
	previous   string // the last release
	callers    map[string]credential
	home, away string  // the Regions of the primary key and of its replica
	arn        string  // of the primary key
	material   string  // the ID of its first material
	blob       []byte  // a ciphertext of that material
	file       string  // an encrypted file
	fileCopy   string  // a copy that nobody moves
	sealed     *member // the only node of another cluster, whose seal is the key
}

// newSharedKey returns nil if the cluster has retirements already.
func (f *deployment) newSharedKey(p predecessor) *sharedKey {
	if p.retiresMaterial() {
		return nil
	}
	root := credential{f.root.AccessKeyID, f.root.SecretAccessKey}
	k := &sharedKey{
		deployment: f, previous: f.program, callers: map[string]credential{"root": root},
		home: newRegion(), away: newRegion(), file: filepath.Join(f.dir, "orders.enc"), fileCopy: filepath.Join(f.dir, "copy.enc"),
	}
	k.createKey()
	k.blob = k.encrypt(k.members[0])
	k.mustRun("root", k.previous, "key rotate shop") // so that there is something to retire during the hold
	for _, name := range []string{"checkout", "unsealer"} {
		k.keepKey(name, k.mustRun("root", k.previous, "app create "+name+" --no-rights"))
		k.mustRun("root", k.previous, "key share shop --app "+name)
	}
	k.members[0].valuesIn(k.home).createSecret("orders", shopData, k.arn)
	encrypted := []byte(k.mustRun("checkout", k.previous, "encrypt --key shop").stdout)
	for _, path := range []string{k.file, k.fileCopy} {
		must(f.t, "writing a file", 0, os.WriteFile(path, encrypted, 0o600))
	}
	k.startSealedCluster()
	return k
}

// createKey creates the key with its alias, replica and grant.
func (k *sharedKey) createKey() {
	t, m := k.t, k.members[0]
	client := k.kmsAs("root", m, k.home)
	created, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{MultiRegion: aws.Bool(true)})
	must(t, "CreateKey", created, err)
	k.arn = *created.KeyMetadata.Arn
	k.material = *created.KeyMetadata.CurrentKeyMaterialId
	_, err = client.CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/shop"), TargetKeyId: &k.arn})
	must(t, "CreateAlias", 0, err)
	_, err = client.ReplicateKey(t.Context(), &kms.ReplicateKeyInput{KeyId: &k.arn, ReplicaRegion: &k.away})
	must(t, "ReplicateKey", 0, err)

	const unrelated = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`
	k.callers["grantee"] = m.user(k.callers["root"], "grantee", unrelated)
	_, err = client.CreateGrant(t.Context(), &kms.CreateGrantInput{
		KeyId: &k.arn, GranteePrincipal: aws.String("arn:aws:iam::" + k.root.AccountID + ":user/grantee"),
		Operations: []types.GrantOperation{types.GrantOperationDecrypt},
	})
	must(t, "CreateGrant", 0, err)
}

func (k *sharedKey) startSealedCluster() {
	other := newDeployment(k.t)
	other.program = k.previous
	k.sealed = other.newMember()
	k.sealed.env = slices.Concat(k.sealed.env, k.environment("unsealer", k.members[0]), []string{"KMSD_SEAL=awskms:" + k.arn})
	other.readInit(k.sealed.run("init", "--json"))
	k.sealed.launch()
	k.sealed.awaitReady()
}

// changeLeaders lets each release lead a cluster that runs both.
func (k *sharedKey) changeLeaders() {
	if k == nil {
		return
	}
	for _, program := range []string{binary, k.previous} {
		k.withoutFailedWrites(func() { k.changeLeaderTo(program) })
		k.wantVersion13()
	}
}

// wantVersion13 checks that secrets are written without an author, and that no member retires material.
func (k *sharedKey) wantVersion13() {
	k.putEverywhere(k.home, "orders", shopData, 0)
	body := fields{"keyId": k.arn, "keyMaterialIds": []string{k.material}}
	for _, m := range k.members {
		status, answer := m.valuesIn(k.home).ask("kmsd", "POST /v1/key-materials/retire", body)
		const want = "being upgraded"
		if status == http.StatusOK || !strings.Contains(answer, want) {
			k.t.Errorf("retiring on %s at version 13: got %d %s, want %q", m.name, status, answer, want)
		}
	}
	k.wantDecryption(k.blob, "")
}

// wantRefusalWhileHeld is wantVersion13 for a cluster whose members are all upgraded. It also checks the command's advice.
func (k *sharedKey) wantRefusalWhileHeld() {
	if k == nil {
		return
	}
	wantText(k.t, k.run("root", fastBinary, k.members[0], "key retire-material shop --yes").stderr, "release any hold on the cluster version")
	k.wantVersion13()
}

// wantVersion14 checks the authors, moves everything to new material and retires the earlier ones.
func (k *sharedKey) wantVersion14() {
	if k == nil {
		return
	}
	k.putEverywhere(k.home, "orders", shopData, len(k.members))
	wantText(k.t, k.mustRun("root", fastBinary, "secret history orders").stdout, "AUTHOR\n", "root user\n")
	k.sealed.replace(fastBinary) // it also reads the CA that was rotated during the hold
	k.wantDecryption(k.blob, "")
	k.mustRun("checkout", k.previous, "decrypt "+k.fileCopy)

	k.mustRun("root", fastBinary, "key rotate shop")
	k.mustRun("root", fastBinary, "key move-values shop")
	k.mustRun("root", fastBinary, "rewrap --key shop "+k.file)
	k.sealed.f.rotateRoot()
	k.mustRun("root", fastBinary, "key retire-material shop --yes")

	k.wantDecryption(k.blob, "KMSInvalidStateException")
	for _, m := range k.members {
		k.wantApplicationWorks(m)
		m.valuesIn(k.home).wantSecret("orders", shopData)
	}
	k.wantDecryption(k.encrypt(k.members[0]), "")
	k.sealed.replace(fastBinary)
	k.retireUnmovedSeal()
}

// wantApplicationWorks checks that the application, with its old credential and program, can do all but read the copy.
func (k *sharedKey) wantApplicationWorks(m *member) {
	k.t.Helper()
	if r := k.run("checkout", k.previous, m, "decrypt "+k.file); r.code != 0 || r.stdout != shopData {
		k.t.Errorf("decrypting the moved file on %s: got %+v", m.name, r)
	}
	k.ok(k.run("checkout", k.previous, m, "encrypt --key shop"))
	r := k.run("checkout", fastBinary, m, "decrypt "+k.fileCopy)
	if r.code == 0 || r.stdout != "" || !strings.Contains(r.stderr, "is retired") {
		k.t.Errorf("decrypting the copy on %s: got %+v", m.name, r)
	}
}

// retireUnmovedSeal retires the material of the other cluster's seal. That cluster starts once this is undone.
// A change to the same seal then moves it.
func (k *sharedKey) retireUnmovedSeal() {
	m := k.sealed
	k.mustRun("root", fastBinary, "key rotate shop")
	k.mustRun("root", fastBinary, "key retire-material shop --yes")
	wantText(k.t, m.run("doctor").stdout, "is retired", "Do not restart it")
	must(k.t, "stopping the other cluster", 0, m.Stop())
	m.launch()
	m.waitsForSeal(1, "is retired")
	undo := strings.Fields("key retire-material shop --undo")
	k.ok(runAnswering(k.t, fastBinary, k.environment("root", k.members[0]), strings.NewReader("yes\n"), undo...))
	m.awaitReady()
	k.wantDecryption(k.blob, "KMSInvalidStateException") // only the last retirement is undone

	k.ok(m.run("seal", "change", "--to", "awskms:"+k.arn))
	k.mustRun("root", fastBinary, "key retire-material shop --yes")
	m.replace(fastBinary)
}

// wantDecryption checks the error code, or else the plaintext, that every member returns for a ciphertext: through
// the share, through the grant and in the replica's Region.
func (k *sharedKey) wantDecryption(blob []byte, wantCode string) {
	k.t.Helper()
	for _, m := range k.members {
		for caller, region := range map[string]string{"checkout": k.home, "grantee": k.home, "root": k.away} {
			out, err := k.kmsAs(caller, m, region).Decrypt(k.t.Context(), &kms.DecryptInput{CiphertextBlob: blob})
			decrypted := err == nil && string(out.Plaintext) == shopData
			if decrypted != (wantCode == "") || code(err) != wantCode {
				k.t.Errorf("Decrypt by %s on %s in %s: got %v, want the code %q", caller, m.name, region, err, wantCode)
			}
		}
	}
}

func (k *sharedKey) encrypt(m *member) []byte {
	k.t.Helper()
	out, err := k.kmsAs("root", m, k.home).Encrypt(k.t.Context(), &kms.EncryptInput{KeyId: &k.arn, Plaintext: []byte(shopData)})
	must(k.t, "Encrypt", out, err)
	return out.CiphertextBlob
}

func (k *sharedKey) kmsAs(caller string, m *member, region string) *kms.Client {
	return k.kms(m, as(k.callers[caller]), func(o *kms.Options) { o.Region = region })
}

// environment is a caller's configuration. With it, a program contacts only the member, even for credentials.
func (k *sharedKey) environment(caller string, m *member) []string {
	key := k.callers[caller]
	return []string{
		"AWS_ACCESS_KEY_ID=" + key.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + key.SecretAccessKey,
		"AWS_ENDPOINT_URL=https://" + m.api, "AWS_REGION=" + k.home, "AWS_CA_BUNDLE=" + k.root.APICAFile,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
	}
}

// run runs a command once, with shopData as its input.
func (k *sharedKey) run(caller, program string, m *member, line string) result {
	k.t.Helper()
	env := append(k.environment(caller, m), "KMSD_ENDPOINT=https://"+m.api)
	return runAnswering(k.t, program, env, strings.NewReader(shopData), strings.Fields(line)...)
}

func (k *sharedKey) mustRun(caller, program, line string) result {
	k.t.Helper()
	r := k.run(caller, program, k.members[0], line)
	k.ok(r)
	return r
}

// putEverywhere writes a version of a secret through each member, and checks how many of all its versions have an author.
func (f *deployment) putEverywhere(region, secret, value string, wantAuthors int) {
	f.t.Helper()
	for _, m := range f.members {
		m.valuesIn(region).putSecret(secret, value)
	}
	for _, m := range f.members {
		versions := m.valuesIn(region).versionsOf(secret)
		if got := strings.Count(versions, `"KmsdAuthor"`); got != wantAuthors {
			f.t.Errorf("%s lists %d versions with an author, want %d: %s", m.name, got, wantAuthors, versions)
		}
	}
}

// changeLeaderTo leaves a leader with a program that the present one does not run, and one follower with each program.
func (k *sharedKey) changeLeaderTo(program string) {
	former := k.leader()
	other := k.previous
	if program == k.previous {
		other = binary
	}
	for _, m := range k.followers(former) {
		if m.program != program {
			m.replace(program)
		}
	}
	until(k.t, "a leader of the other release", func() bool {
		former.replace(other)
		return k.leader() != former
	})
}

// keepKey takes a caller's credential from the variables that a command has printed.
func (k *sharedKey) keepKey(caller string, r result) {
	k.t.Helper()
	k.ok(r)
	variables := map[string]string{}
	for word := range strings.FieldsSeq(r.stdout) {
		name, value, _ := strings.Cut(word, "=")
		variables[name] = strings.Trim(value, "'")
	}
	k.callers[caller] = credential{variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]}
}
