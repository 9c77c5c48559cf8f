package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// TestRestoreOfValues takes secrets and parameters through every disaster command.
func TestRestoreOfValues(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m, c := f.members[0], f.members[0].values()
	restore := func(file string, flags ...string) string {
		r := m.admin(append([]string{"restore", file, "--recovery-identity", f.identity(), "--yes"}, flags...)...)
		f.ok(r)
		if strings.Contains(r.stdout+r.stderr, "value-") {
			t.Errorf("a value is in:\n%s%s", r.stdout, r.stderr)
		}
		return r.stdout
	}
	c.createSecret("db", "value-1", "")
	old, _ := f.backup(m, "old.backup")
	c.putSecret("db", "value-2")
	c.putParameter("/standard", "value-3", "Standard") // under an AWS managed key that the backup lacks
	c.putParameter("/advanced", "value-4", "Advanced")
	wantNewer := func(c valueClient) {
		t.Helper()
		c.wantSecret("db", "value-2")
		c.wantParameter("/standard", "value-3")
		c.wantParameter("/advanced", "value-4")
	}
	wantText(t, m.local("status").stdout, "3 secret, parameter or KMIP values")
	newer, _ := f.backup(m, "newer.backup")
	listed := runCommand(t, nil, "backup", "verify", "--list", newer, "--recovery-identity", f.identity())
	wantText(t, listed.stdout, " 4 values\n", ":secret:db-", ":parameter/advanced")

	wantText(t, restore(old, "--keep-newer"), "Kept", "secret version ", ":parameter/standard")
	wantNewer(c)
	wantText(t, restore(old, "--remove-newer"), "VALUES ARE LOST", "secret version ", ":parameter/standard")
	c.wantSecret("db", "value-1")

	clone := newDeployment(t)
	clone.region = f.region
	clone.restored(f, newer)
	survivor := clone.members[0]
	wantNewer(survivor.values())
	survivor.crash()
	var made initOutput
	clone.json(survivor.run("recover", "--yes", "--json"), &made)
	ca, err := os.ReadFile(made.APICAFile)
	must(t, "reading the API CA", ca, err)
	clone.trusted.AppendCertsFromPEM(ca)
	survivor.launch()
	survivor.awaitReady()
	wantNewer(survivor.values())
}

func TestRestoreOfSingleValues(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m, c := f.members[0], f.members[0].values()
	largest := strings.Repeat("v", 64<<10)
	c.createSecret("db", "first", "")
	for range 5 { // more than a command holds
		c.putSecret("db", largest)
	}
	c.putParameter("/db", "value", "Advanced")
	file, _ := f.backup(m, "old.backup")
	restore := func(flags ...string) result {
		return m.admin(append([]string{"restore", file, "--recovery-identity", f.identity(), "--yes"}, flags...)...)
	}
	c.must("secretsmanager", "DeleteSecret", fields{"SecretId": "db", "ForceDeleteWithoutRecovery": true})
	c.must("ssm", "DeleteParameter", fields{"Name": "/db"})
	for _, flag := range []string{"--resource", "--key"} { // an unset shell variable must not roll back the cluster
		wantText(t, restore(flag, "").stderr, flag)
	}
	ambiguous := restore("--resource", "db").stderr
	wantText(t, ambiguous, "matches 2 resources")
	for word := range strings.FieldsSeq(ambiguous) {
		if strings.HasPrefix(word, "arn:") {
			wantText(t, restore("--resource", word).stdout, word+" was restored", " 0 already present")
			wantText(t, restore("--resource", word).stderr, "has every value")
		}
	}
	c.wantSecret("db", largest)
	c.wantParameter("/db", "value")

	token := f.token()
	f.ok(restore())
	c.wantSecret("db", largest)
	wantText(t, f.newMember().run("join", "--token", token, m.cluster).stderr, "is unknown to this cluster")
}

// overdueBackups writes two backups in which the deletions of a secret and a parameter have been due
// since 1970. The second lacks the key of the secret "orphan".
func (f *deployment) overdueBackups() (withKey, withoutKey, key string) {
	const week = int64(7 * 24 * time.Hour / time.Millisecond)
	t, s := f.t, testkit.Start(f.t)
	key = s.NewKey(t)
	for name, keyID := range map[string]string{"orphan": key, "deleted": "alias/aws/secretsmanager"} {
		body := fmt.Sprintf(`{"Name":%q,"SecretString":"of %[1]s","KmsKeyId":%q,"ClientRequestToken":%q}`, name, keyID, requestToken())
		if a := s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", body); a.Err != nil || a.Refusal != nil {
			t.Fatalf("CreateSecret: %v, %v", a.Refusal, a.Err)
		}
	}
	stored, _ := s.Machine.View().Secret(testkit.Account, testkit.Region, "deleted")
	deleted := *stored
	deleted.Deleted, deleted.DeletionDate = 1, 1+week
	s.Apply(t, fsm.SetSecret{Secret: deleted})
	s.Apply(t, fsm.PutParameter{Name: "expired", Version: fsm.ParameterVersion{
		ParameterID: fsm.ParameterID{Account: testkit.Account, Region: testkit.Region, Path: "expired"},
		Number:      1, Type: "String", Value: []byte("of expired"), Advanced: true,
		Policies: []fsm.ParameterPolicy{{Type: fsm.ParameterExpiration, Text: "{}", Due: week}},
	}})

	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	must(t, "making an identity", 0, err)
	withKey, withoutKey = filepath.Join(f.dir, "with.backup"), filepath.Join(f.dir, "without.backup")
	s.WriteBackup(t, withKey, identity.Recipient().String())
	s.ApplyMeta(t, fsm.Meta{Time: 1}, fsm.ScheduleKeyDeletion{
		Account: testkit.Account, Region: testkit.Region, KeyID: key, Window: 7, DeletionDate: 1 + week,
	})
	s.Apply(t, fsm.DeleteKey{Account: testkit.Account, Region: testkit.Region, KeyID: key, DeletionDate: 1 + week})
	s.WriteBackup(t, withoutKey, identity.Recipient().String())
	f.root.RecoveryIdentity, f.root.ClusterID = identity.String(), testkit.ClusterID
	f.root.AccessKeyID, f.root.SecretAccessKey = testkit.AccessKey, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	return withKey, withoutKey, key
}

// Overdue deletions wait for kmsd resume, and a restored key makes its secrets readable again.
func TestRestoreOfOverdueValues(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	source, f := newDeployment(t), newDeployment(t)
	withKey, withoutKey, key := source.overdueBackups()
	verified := runCommand(t, nil, "backup", "verify", "--json", withoutKey, "--recovery-identity", source.identity())
	wantText(t, verified.stdout, "uncheckedArns", ":secret:orphan-")
	f.restored(source, withoutKey)
	f.region = testkit.Region
	f.joinTwo() // a sole voter runs no scheduled task in its first ten minutes
	m, c := f.members[0], f.members[0].values()
	declined := m.admin("resume")
	wantText(t, declined.stderr, "DeleteSecret  arn:aws:secretsmanager:", "DeleteParameter  arn:aws:ssm:")

	_, answer := c.ask("secretsmanager", "GetSecretValue", fields{"SecretId": "orphan"})
	wantText(t, answer, "Access to KMS is not allowed") // KMS denies a ciphertext of an unknown key
	f.ok(m.admin("restore", withKey, "--key", key, "--recovery-identity", f.identity(), "--yes"))
	c.must("kms", "EnableKey", fields{"KeyId": key})
	c.wantSecret("orphan", "of orphan")

	c.wantParameter("expired", "of expired")
	c.must("secretsmanager", "RestoreSecret", fields{"SecretId": "deleted"})
	f.ok(m.admin("resume", "--yes"))
	poll(t, pollInterval, "the parameter to expire", func() bool {
		_, answer := c.ask("ssm", "GetParameter", fields{"Name": "expired"})
		return strings.Contains(answer, "ParameterNotFound")
	})
	c.wantSecret("deleted", "of deleted")
}
