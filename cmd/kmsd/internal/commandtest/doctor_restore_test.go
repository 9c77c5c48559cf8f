package commandtest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/doctorcmd"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// backupFlags writes a backup and its recovery identity to dir, and returns the flags that name them.
func backupFlags(t testing.TB, s *testkit.Solo, dir string) []string {
	t.Helper()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	mustWork(t, err)
	file, identityFile := filepath.Join(dir, "kmsd.backup"), filepath.Join(dir, "recovery.txt")
	mustWork(t, os.WriteFile(identityFile, []byte(identity.String()), 0o600))
	s.WriteBackup(t, file, identity.Recipient().String())
	return []string{"--backup", file, "--recovery-identity", identityFile}
}

// keyWith returns the command that creates key number i with the given material.
func keyWith(t testing.TB, s *testkit.Solo, i int, spec awstypes.KeySpec, usage awstypes.KeyUsage, secret, public []byte) fsm.CreateKey {
	const policy = `{"Statement":[]}`
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", i)
	material := &fsm.Material{KeyID: id, ID: crypto.MaterialID(id, secret), Public: public}
	var err error
	material.Sealed, err = s.Keyring.Seal(kmsapi.MaterialPurpose, id+"/"+material.ID, secret)
	mustWork(t, err)
	return fsm.CreateKey{Material: material, Policy: policy, Key: fsm.Key{
		Account: testkit.Account, Region: testkit.Region, ID: id, Created: s.Now().UnixMilli(), Spec: spec, Usage: usage, Origin: awstypes.OriginKMS,
		Manager: awstypes.ManagerCustomer, State: awstypes.Enabled, PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material.ID,
	}}
}

func TestDoctorUsesRestoredContents(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, k := range [][2]string{
		{"HMAC_256", "GENERATE_VERIFY_MAC"}, {"RSA_2048", "ENCRYPT_DECRYPT"}, {"ECC_NIST_P256", "SIGN_VERIFY"}, {"ECC_NIST_P256", "KEY_AGREEMENT"},
		{"ECC_NIST_EDWARDS25519", "SIGN_VERIFY"}, {"ML_DSA_44", "SIGN_VERIFY"}, {"ML_KEM_768", string(awstypes.EncapsulateDecapsulate)},
	} {
		s.Must(t, "CreateKey", testkit.JSON{"KeySpec": k[0], "KeyUsage": k[1]})
	}
	s.Must(t, "CreateKey", testkit.JSON{"Origin": "EXTERNAL"})
	s.Must(t, "CreateKey", testkit.JSON{"MultiRegion": true})
	key := s.NewKey(t)
	for _, call := range [][3]string{
		{"secretsmanager", "CreateSecret", `{"Name":"db","SecretString":"x","ClientRequestToken":"` + key + `","KmsKeyId":"` + key + `"}`},
		{"ssm", "PutParameter", `{"Name":"db","Value":"x","Type":"SecureString","KeyId":"` + key + `"}`},
		{"kms", "RotateKeyOnDemand", `{"KeyId":"` + key + `"}`},
		{"kms", "ScheduleKeyDeletion", `{"KeyId":"` + key + `"}`}, // the date has passed, but no scheduled work runs
	} {
		if a := s.Raw(t, testkit.Root, call[0], call[1], call[2]); a.Err != nil || a.Refusal != nil {
			t.Fatal(call[1], a.Err, a.Refusal)
		}
	}
	s.Apply(t, fsm.CreateCustomStore{Store: connectedStore(t, s)})
	inStore := keyWith(t, s, 1, awstypes.SymmetricDefault, awstypes.EncryptDecrypt, crypto.NewMaterial(), nil)
	inStore.Key.Origin, inStore.Key.External = awstypes.OriginKeyStore, &fsm.ExternalKey{Store: "cks-1", ID: "outer"}
	s.Apply(t, inStore)
	dir := t.TempDir()
	flags := backupFlags(t, s, dir)
	m := newMachine(t)
	m.host.Network = forbiddenNetwork{t}
	wantUnchanged(t, dir, func() {
		d := m.doctor(flags...).wantCode(cli.ExitOK).want("ok restore .* 9 keys, 2 stored values and 2 access keys work",
			"skipped restore : 1 key without imported material", "skipped restore : 1 key in custom key stores")
		want := doctorcmd.Restored{
			ClusterID: testkit.ClusterID, Created: s.Now(), Keys: 9, Values: 2, AccessKeys: 2, KeysInCustomStores: 1, KeysWithoutMaterial: 1,
		}
		if d.Restore == nil || *d.Restore != want {
			t.Errorf("got %+v, want %+v", d.Restore, want)
		}
	})
}

func connectedStore(t *testing.T, s *testkit.Solo) fsm.CustomKeyStore {
	secret, err := s.Keyring.Seal("kmsd/xks-proxy/v1", testkit.Account+"/cks-1/PROXY", []byte("the proxy's secret"))
	mustWork(t, err)
	return fsm.CustomKeyStore{
		Account: testkit.Account, Region: testkit.Region, ID: "cks-1", Name: "store", Created: s.Now().UnixMilli(), State: awstypes.Connected,
		Endpoint: "https://xks.invalid", Path: "/kms/xks/v1", AccessKeyID: "PROXY", Secret: secret,
	}
}

// A forbiddenNetwork fails the test when it is used.
type forbiddenNetwork struct{ t *testing.T }

func (n forbiddenNetwork) Listen(address string) (net.Listener, error) {
	n.t.Errorf("listening on %s", address)
	return nil, net.ErrClosed
}

func (n forbiddenNetwork) Dial(_ context.Context, address string) (net.Conn, error) {
	n.t.Errorf("dialing %s", address)
	return nil, net.ErrClosed
}

func TestDoctorFindsBadBackups(t *testing.T) {
	t.Parallel()
	s, m := testkit.Start(t), newMachine(t)
	good := backupFlags(t, s, t.TempDir())

	// This key's material decrypts and matches its ID, which is all that kmsd backup verify checks.
	secret, _, err := crypto.GenerateKey(awstypes.ECCNistP256)
	mustWork(t, err)
	_, otherPublic, err := crypto.GenerateKey(awstypes.ECCNistP256)
	mustWork(t, err)
	s.Apply(t, keyWith(t, s, 1, awstypes.ECCNistP256, awstypes.SignVerify, secret, otherPublic))
	bad := backupFlags(t, s, t.TempDir())
	m.doctor(bad...).want("failed restore : the backup does not restore: the material .*key/00000000-").wantNone("ok restore")

	m.doctor(good[0], good[1], bad[2], bad[3]).want("failed restore : the recovery identity does not open the backup")
	mustWork(t, os.Truncate(good[1], 500))
	m.doctor(good...).want("failed restore : the backup cannot be read: .*damaged")
}

func TestDoctorRestoresFromEndpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		_, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		mustWork(t, err)
		identity := filepath.Join(n.dir, "recovery.txt")
		mustWork(t, os.WriteFile(identity, []byte(n.created.RecoveryIdentity), 0o600))
		remote := []string{"--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile}
		for range 2 { // the backup that the first run has discarded does not count
			n.doctor(append(remote, "--recovery-identity", identity)...).want("ok restore .* 1 key, ", "skipped restore .*stored backups were not tried",
				`warning backups \S+: the cluster has no backup`, `warning backups \S+: a new backup is needed: 1 key and 1 key material are not in any backup`)
		}
		n.doctor(append(remote, backupFlags(t, testkit.Start(t), t.TempDir())...)...).want("failed restore : the backup is of another cluster",
			"failed restore : the recovery identity does not open the cluster's new backups")
		n.stop()
		n.doctor(append(remote, "--recovery-identity", identity)...).want("failed cluster", "skipped restore : the cluster provided no backup")
	})
}

// BenchmarkRestoreProof shows that time and memory per key do not grow with the backup.
func BenchmarkRestoreProof(b *testing.B) {
	for _, keys := range []int{2_500, 25_000} {
		b.Run(fmt.Sprint(keys, "-keys"), func(b *testing.B) {
			s := testkit.Start(b)
			s.ApplyAll(b, keys, func(i int) fsm.Args {
				return keyWith(b, s, i, awstypes.SymmetricDefault, awstypes.EncryptDecrypt, crypto.NewMaterial(), nil)
			})
			args := append([]string{"doctor"}, backupFlags(b, s, b.TempDir())...)
			b.ReportAllocs()
			for b.Loop() {
				var out strings.Builder
				if code := run(b.Context(), args, new(machine).process(&out, &out)); code != cli.ExitOK || !strings.Contains(out.String(), fmt.Sprint(keys, " keys")) {
					b.Fatal(out.String())
				}
			}
		})
	}
}
