package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// TestEvictionWarning: the status warns while the size in audit.keep deletes records that its age
// would keep.
func TestEvictionWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &Server{}
		m.cfg.AuditRetention = store.Retention{Age: 400 * 24 * time.Hour, Bytes: 1}
		event := func() *audit.Record { return &audit.Record{ServiceEvent: true, RecipientAccount: "111122223333"} }
		var err error
		if m.auditLog, err = store.Open(store.Config{Dir: t.TempDir(), MaxFileBytes: 1, Retention: m.cfg.AuditRetention, OwnEvent: event}); err != nil {
			t.Fatal(err)
		}
		defer m.auditLog.Close()
		if _, warnings := m.volumeStatus(); len(warnings) > 0 {
			t.Errorf("an empty log has the warnings %q", warnings)
		}
		for range 4 {
			if err := m.auditLog.Append(t.Context(), event()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(11 * time.Second)
		const want = "the size limit in audit.keep is deleting audit records that are newer than 400d, and the log now starts on 2000-01-01"
		if _, warnings := m.volumeStatus(); len(warnings) != 1 || !strings.HasPrefix(warnings[0].Warning, want) {
			t.Errorf("got %q, want %q", warnings, want)
		}
	})
}
