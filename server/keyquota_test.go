package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestKeyQuotaIsAnnounced(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		wantWarning := func(want bool) {
			t.Helper()
			var status admin.GetStatusResponse
			r.ask(1, "GetStatus", &status)
			inStatus := slices.ContainsFunc(status.Fixes, func(w admin.Fix) bool {
				return w.Kind == "key-quota" && strings.Contains(w.Warning, testkit.Account+" has 4 keys in "+testkit.Region)
			})
			var probe admin.ProbeClusterResponse
			r.ask(1, "ProbeCluster", &probe)
			inDoctor := false
			for _, result := range probe.Nodes[0].Results {
				inDoctor = inDoctor || (result.Kind == "key-quota" && strings.Contains(result.Fix, "config set quota.keys-per-region="))
			}
			if inStatus != want || inDoctor != want {
				t.Errorf("status warns: %t, doctor warns: %t, want %t", inStatus, inDoctor, want)
			}
		}
		r.Apply(fsm.SetConfig{KeysPerRegion: new(uint32(5))})
		for range 3 {
			r.NewKey(1)
		}
		wantWarning(false)
		r.NewKey(1)
		wantWarning(true)
		r.wantSample(1, "kmsd_cluster_keys_per_region 4")
		r.wantSample(1, "kmsd_cluster_keys_per_region_limit 5")
		if strings.Contains(r.scrape(1), "key-quota") {
			t.Error("a tenant can raise the general alert")
		}
		r.Apply(fsm.SetConfig{KeysPerRegion: new(uint32(6))})
		wantWarning(false)
	})
}
