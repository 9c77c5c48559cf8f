package adminapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// In virtual time, only its size can end the page. An entry names its policy, so that policy's size must not count.
func TestWhoFitsHundredsOfEntriesOnAPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const users = 300
		s := start(t)
		statements := []string{delegation, keyStatement("Allow", "*", "kms:Decrypt", "")}
		for i := range 20 {
			statements = append(statements, keyStatement("Allow", tenant, "kms:Encrypt", fmt.Sprintf(`{"StringEquals":{"aws:username":"u%d"}}`, i)))
		}
		key := tenantKey(t, s, statements...)
		for i := range users {
			s.NewIdentity(t, fsm.KindUser, tenant, fmt.Sprint("u", i))
		}
		page := mustAccess[admin.ExplainAllowedResponse](t, s, testkit.Other, "ExplainAccessAllowed", obj{"action": "kms:Decrypt", "resource": key})
		if len(page.Allowed) < users || page.NextMarker != "" {
			t.Errorf("the first page has %d entries and the marker %q", len(page.Allowed), page.NextMarker)
		}
	})
}
