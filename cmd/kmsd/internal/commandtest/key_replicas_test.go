package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// replicate returns the ARN of a new replica.
func (s *appSite) replicate(key string) string {
	s.t.Helper()
	s.do("kms:ReplicateKey", appInput{"KeyId": key, "ReplicaRegion": "sa-east-1"}, nil)
	return strings.Replace(key, testRegion, "sa-east-1", 1)
}

func TestStoppingAKeyNamesWorkingReplicas(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		primary := s.newKey("ledger", appInput{"MultiRegion": true})
		replica := s.replicate(primary)
		file := s.line(0, "hello", "encrypt --key ledger").out
		s.line(0, "", "key show ledger", "Replicas +"+replica)
		s.line(2, "no", "key delete "+replica, "primary, Enabled", "kmsd key disable "+primary)
		s.line(0, "", "key disable ledger --yes --json", `"disableCommand": "kmsd key disable `+replica)
		s.line(0, file, "decrypt --key "+replica, "^hello$")
		got := s.line(0, "", "key disable --yes "+replica, "primary, Disabled")
		if strings.Contains(got.err, "To stop it too") {
			t.Errorf("a disabled key is said to work: %s", got.err)
		}
		s.line(1, file, "decrypt --key "+replica, "is disabled")
		hidden := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + s.account + `"},"Action":"kms:PutKeyPolicy","Resource":"*"}}`
		s.do("kms:PutKeyPolicy", appInput{"KeyId": replica, "Policy": hidden}, nil)
		s.line(0, "", "key delete ledger --yes", "Unknown", "kmsd key disable "+replica)
	})
}
