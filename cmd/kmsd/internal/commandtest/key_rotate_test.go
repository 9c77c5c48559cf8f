package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func numberedMaterial(n int) string { return strings.Repeat(string([]byte{byte(0x80 + n)}), 32) }

const rotateLegacy = "key rotate legacy --material -"

func TestImportedKeyRotates(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.newKey("legacy", appInput{"Origin": "EXTERNAL"})
		_, keyID, _ := strings.Cut(key, "/")
		first := numberedMaterial(1)
		second := numberedMaterial(2)
		s.line(3, first, "key rotate shop --material -", "not an imported key")
		s.line(3, first, rotateLegacy, "PendingImport")
		s.line(0, first, "key import legacy -")
		old := s.line(0, "hello", "encrypt --key legacy").out
		s.line(3, "", "key rotate legacy", "--material FILE")
		s.line(3, second, "key import legacy -", "--material FILE")
		s.line(2, second, rotateLegacy+" --every 90d")
		s.line(2, "short", rotateLegacy)
		s.line(0, "", "key disable legacy --yes")
		s.line(3, second, rotateLegacy, "Disabled")
		s.line(1, old, "decrypt", "is disabled")
		s.line(0, "", "key enable legacy")

		s.asUserDenied(`["kms:RotateKeyOnDemand"]`, func() { s.line(1, second, rotateLegacy, "Done so far: imported") })
		s.line(3, numberedMaterial(3), rotateLegacy, "waiting for a rotation")
		s.line(0, second, rotateLegacy, "has new key material")
		dataKey, err := s.root.GenerateDataKey(t.Context(), key, 32, nil)
		if err != nil || dataKey.MaterialID != kmscrypto.MaterialID(keyID, []byte(second)) {
			t.Errorf("the key encrypts with the material %q, %v", dataKey.MaterialID, err)
		}
		s.line(0, second, rotateLegacy, "already uses")
		s.line(3, first, rotateLegacy, "used this material before")

		for _, material := range []string{first, second} {
			s.do("kms:DeleteImportedKeyMaterial", appInput{"KeyId": key, "KeyMaterialId": kmscrypto.MaterialID(keyID, []byte(material))}, nil)
		}
		s.line(0, second, "key import legacy - --json", `"keyState": "PendingImport"`)
		s.line(0, first, "key import legacy - --json", `"keyState": "Enabled"`)
		s.line(0, old, "decrypt --key legacy", "^hello$")

		global := s.newKey("global", appInput{"Origin": "EXTERNAL", "MultiRegion": true})
		s.line(0, first, "key import global -")
		s.replicate(global)
		s.line(3, second, "key rotate global --material -", "has replicas")
	})
}

func TestImportsInARowWaitForTheQuota(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		setThrottle := "config set --endpoint " + s.env["AWS_ENDPOINT_URL"] + " throttle="
		s.line(0, "", setThrottle+"aws")
		for n, line := range []string{"key import legacy -", rotateLegacy, "key import other -"} {
			got := s.runWithInput(numberedMaterial(n), strings.Fields(line)...) // without the pause of s.line
			if got.code != 0 {
				t.Errorf("kmsd %s: got %+v", line, got)
			}
		}
		s.line(0, "hello", "encrypt --key other")

		rates := filepath.Join(t.TempDir(), "rates.yaml")
		mustWork(t, os.WriteFile(rates, []byte("GetParametersForImport: 0.01\n"), 0o600))
		s.line(0, "", setThrottle+rates+" --yes")
		s.line(0, numberedMaterial(3), "key import first -")
		s.line(1, numberedMaterial(4), "key import second -", "ThrottlingException", "run the same command again")
	})
}
