package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A version of 64 KiB is larger than a part. With KMSD_TEST_FULL the values nearly fill the cluster's
// default quota.
func TestLargestValuesAreRestored(t *testing.T) {
	t.Parallel()
	secrets, versions, parameters := 1, 3, 10
	if sweep.Full() {
		secrets, versions, parameters = 72, 100, 30_000
	}
	d, value := started(t, nil), make([]byte, 64<<10+28)
	d.ok(fsm.SetConfig{BytesPerAccount: new(uint64(fsm.DefaultBytesPerCluster))})
	for i := range secrets {
		s := newSecret(fmt.Sprint("s", i))
		for n := range versions {
			c := putVersion(s, fmt.Sprint("v", n), start)
			c.Version.Ciphertext = value
			d.ok(c)
			s = d.secret(region, s.Name)
		}
	}
	d.BulkParameters(parameters, func(i int) fsm.PutParameter { return putParameter(fmt.Sprint("p", i), 1) })
	backup := d.Snapshot()
	d.ok(putVersion(d.secret(region, "s0"), "newer", start+1))
	want := d.View().StoredBytes()
	command, changes := d.preview(backup, true)
	began := time.Now()
	d.ok(command)
	t.Logf("restoring %d bytes blocked writes for %v", want, time.Since(began))
	wantEqual(t, "changes", len(changes), 1)
	wantEqual(t, "bytes", d.View().StoredBytes(), want)
	wantEqual(t, "bytes after a snapshot", restore(t, persist(t, d.Machine)).View().StoredBytes(), want)
}
