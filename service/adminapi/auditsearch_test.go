package adminapi_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// searching returns a Solo whose searches call do, and find one record.
func searching(t *testing.T, do func()) *testkit.Solo {
	s := start(t)
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.Operations = adminapi.Operations(adminapi.Config{Node: s.Member,
			SearchAudit: func(context.Context, *fsm.View, *wire.SearchAuditRequest) (*wire.SearchAuditResponse, error) {
				do()
				return &wire.SearchAuditResponse{Records: []string{`{"a":"<b>"}`}, NextMarker: "next"}, nil
			}})
	})
	return s
}

func TestSearchAudit(t *testing.T) {
	t.Parallel()
	s := searching(t, func() {})
	const body = `{"key":"alias/orders","principal":"ann","operation":"Decrypt","account":"111122223333","refused":true,` +
		`"since":1800000000,"until":1800000060,"limit":5,"marker":"MQ"}`
	a := s.Admin(t, testkit.Root, "SearchAudit", body)
	wantSame(t, string(a.Raw), `{"records":["{\"a\":\"<b>\"}"],"nextMarker":"next"}`)
	wantSame(t, s.Record(t, a)["requestParameters"], parse(t, body))
	for _, wrong := range []string{`{"limit":0}`, `{"limit":501}`, `{"account":"ann"}`, `{"key":""}`, `{"marker":"?"}`} {
		if a := s.Admin(t, testkit.Root, "SearchAudit", wrong); a.Refusal == nil || a.Refusal.Code != "ValidationException" {
			t.Errorf("%s: got %+v", wrong, a)
		}
	}
}

// Read-only access to the cluster does not include its accounts' audit records.
func TestSearchAuditNeedsItsAction(t *testing.T) {
	t.Parallel()
	s := searching(t, func() {})
	allows := func(actions string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[` + actions + `],"Resource":"*"}}`
	}
	auditor, _ := s.NewUser(t, testkit.Account, "auditor", allows(`"kmsd:SearchAudit"`))
	wantOK(t, s.Admin(t, auditor, "SearchAudit", `{}`))
	reader, id := s.NewUser(t, testkit.Account, "reader", allows(`"kmsd:Get*","kmsd:List*"`))
	for _, p := range iam.AWSManagedPolicies() {
		if p.Name == "AdministratorAccess" {
			continue
		}
		s.Change(t, id, func(i *fsm.Identity) { i.Attached = []string{p.ARN()} })
		if a := s.Admin(t, reader, "SearchAudit", `{}`); a.Refusal == nil || a.Refusal.Code != "AccessDeniedException" {
			t.Errorf("with %s: got %+v", p.Name, a)
		}
	}
}

// Searches use only some of the CPUs, and none of the pool slots that operators need for other
// calls.
func TestSearchesLeaveRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		end := make(chan struct{})
		s := searching(t, func() {
			running.Add(1)
			<-end
		})
		var calls sync.WaitGroup
		for range 70 {
			calls.Go(func() { s.Admin(t, testkit.Root, "SearchAudit", `{}`) })
		}
		synctest.Wait()
		wantOK(t, s.Admin(t, testkit.Root, "GetStatus", ``))
		if n := running.Load(); n == 0 || n > int64(max(1, runtime.NumCPU()/4, runtime.GOMAXPROCS(0)/4)) {
			t.Errorf("%d searches run at once", n)
		}
		close(end)
		calls.Wait()
	})
}
