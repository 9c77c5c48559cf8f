package webidentity_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam/webidentity"
)

// A tenant chooses what its providers publish, and the leader reads many sets at once. The test is
// not parallel, because it counts the allocations of the process.
func TestKeySetsTakeLittleMemory(t *testing.T) {
	good := jwks(t, jwk(nil))
	start := good[:strings.LastIndex(good, "]")]
	for name, text := range map[string]string{
		"many entries":    start + strings.Repeat(",0", 500_000) + `]}`,
		"one large entry": start + `,{"x":[0` + strings.Repeat(`,{"":0}`, 140_000) + `]}]}`,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		keys, err := webidentity.ParseKeys([]byte(text))
		runtime.ReadMemStats(&after)
		if len(keys) != 1 || err != nil {
			t.Errorf("%s: got %d keys, %v", name, len(keys), err)
		}
		if took := after.TotalAlloc - before.TotalAlloc; took > 16*uint64(len(text)) {
			t.Errorf("%s: %d bytes of JSON allocated %d", name, len(text), took)
		}
	}
}
