package inventory_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// activityOf returns the activity of a key or secret for which the audit log's index has the given rows.
func activityOf(t *testing.T, arn string, rows ...search.CallerRow) *admin.GetKeyActivityResponse {
	t.Helper()
	callers := func(_ context.Context, q search.CallerQuery, visit func(search.CallerRow)) (int64, error) {
		for _, row := range rows {
			visit(row)
		}
		return q.From, nil
	}
	s := testkit.Start(t)
	backends := operations.Backends{Records: inventory.Records{Callers: callers}}
	s.Service = s.NewServiceWith(func(c *service.Config) { c.Operations = operations.Config(backends).Operations })
	return activity(t, s, testkit.Root, obj{"keyId": arn})
}

func TestLaterCallersDoNotHideAUser(t *testing.T) {
	t.Parallel()
	const maxCallers = 1000
	var rows []search.CallerRow
	add := func(time int64, g search.CallGroup) {
		rows = append(rows, search.CallerRow{Group: &g, Calls: 1, LastTime: time})
	}
	add(1, search.CallGroup{Name: "Decrypt", ARN: "payments-app"})
	for i := range maxCallers {
		add(2, search.CallGroup{Name: "Decrypt", ARN: fmt.Sprint("refused-", i), ErrorCode: "AccessDenied"})
		add(3, search.CallGroup{Name: "DescribeKey", ARN: fmt.Sprint("scanner-", i)})
	}
	out := activityOf(t, testkit.ARN(keyID(1)), rows...)
	if out.Callers[0].Principal != "payments-app" || out.Callers[1].Principal != "scanner-0" || len(out.Callers) != maxCallers || !out.MoreCallers {
		t.Errorf("got %+v", out.Callers[:2])
	}
}

func TestOmittedDetailsAreReported(t *testing.T) {
	t.Parallel()
	const secret = "arn:aws:secretsmanager:" + testkit.Region + ":" + testkit.Account + ":secret:s"
	for arn, isSecret := range map[string]bool{testkit.ARN(keyID(1)): false, secret: true} {
		out := activityOf(t, arn, search.CallerRow{Group: &search.CallGroup{ARN: "role"}, Detail: search.DetailOthers, Calls: 1})
		if len(out.Callers) != 1 || out.MoreCallers != isSecret || out.MoreWorkloads == isSecret {
			t.Errorf("got %+v", out)
		}
	}
}
