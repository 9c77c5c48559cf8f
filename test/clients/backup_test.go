package clients_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestBackup follows docs/operate/backup.md on the cluster that docs/operate/install.md creates.
// Earlier ciphertexts must decrypt in both the restored and the recovered cluster, for a client that keeps its CA.
func TestBackup(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin} {
		install.run(t, s, section)
	}
	d := openDocument(t, manual.Backup)
	wantShown(t, d.run(t, s, "Create a backup"), `^kmsd.backup contains 0 keys in 1 account,`)
	s.run(t, "admin", "the identity", "echo AGE-SECRET-KEY-1EXAMPLE >recovery.txt\n")
	wantShown(t, d.run(t, s, "Verify a backup"), `Decrypted +all secrets \(0 key materials`)
	badDay := openDocument(t, manual.BadDay)
	wantShown(t, badDay.run(t, s, "Compare the source with the cluster"), `It can be discarded`)
	followDoctor(t, s)
	lost := s.run(t, "admin", "a key", "aws --endpoint-url https://kms1.example.com:9400 kms create-key --query KeyMetadata.KeyId --output text\n")
	rollback := openDocument(t, manual.Rollback)
	wantShown(t, rollback.run(t, s, "Run the rollback"), `The cluster is restored to 20`)
	wantShown(t, s.run(t, "admin", "the newer key", "aws --endpoint-url https://kms1.example.com:9400 kms describe-key --key-id "+strings.TrimSpace(lost)+"\n"), `Disabled`)
	install.run(t, s, prepareHost, "kms4")
	wantShown(t, d.run(t, s, "Restore into a new cluster"), `is restored as of`)

	arn := strings.TrimSpace(s.run(t, "admin", "a key", `export KEY=$(aws --endpoint-url https://kms1.example.com:9400 kms create-key --query KeyMetadata.Arn --output text)
printf 'an order' >order.txt
aws --endpoint-url https://kms1.example.com:9400 kms encrypt --key-id "$KEY" --plaintext fileb://order.txt --query CiphertextBlob --output text | base64 -d >order.bin
kmsd backup create --endpoint https://kms1.example.com:9400 -o later.backup >&2
echo "$KEY"
`))
	opens := func(host string) {
		t.Helper()
		endpoint := "aws --endpoint-url https://" + host + ".example.com:9400 kms "
		wantShown(t, s.run(t, "admin", "an earlier ciphertext", endpoint+"enable-key --key-id "+arn+"\n"+
			endpoint+"decrypt --ciphertext-blob fileb://order.bin --query Plaintext --output text | base64 -d\n"), `an order$`)
	}
	// A key remains for a week after its deletion is scheduled. The restored cluster already lacks
	// this one, because it was created after the first backup.
	maps.Copy(s.shown, map[string]string{
		"kmsd restore kmsd.backup":                                                    "kmsd restore later.backup",
		"--endpoint https://kms1.example.com:9400 --key ":                             "--endpoint https://" + s.hosts["kms4"].api + " --key ",
		"arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab": arn,
	})
	wantShown(t, d.run(t, s, "Restore a deleted key"), `was restored and is disabled`)
	opens("kms4")

	for _, lost := range []string{"kms2", "kms3"} {
		s.hosts[lost].units["kmsd"].kill()
	}
	wantShown(t, badDay.run(t, s, "Recover from quorum loss"), `was recovered on this node`)
	opens("kms1")
	d.run(t, s, "Resume after a restore")
	identity := openDocument(t, manual.Identity)
	wantShown(t, identity.run(t, s, "Replace the recovery identity"), `recovery identity +AGE-SECRET-KEY-PQ-1`)
	for _, page := range []*document{d, rollback, identity, badDay} {
		page.finish(t)
	}
}
