package trailapi_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// A reportCost counts the scans of a report, and the records that they have visited.
type reportCost struct{ scans, records int }

// measureReport runs in virtual time, so that no scan ends at its time limit.
func (s *readSite) measureReport(t *testing.T) (report admin.GetDepartureReportResponse, cost reportCost) {
	index := s.index()
	s.searchWith(func(_ context.Context, q *search.Query, visit func(*search.Event)) (since int64, err error) {
		cost.scans++
		synctest.Test(t, func(t *testing.T) {
			since, err = index.Scan(t.Context(), q, func(e *search.Event) {
				cost.records++
				visit(e)
			})
		})
		return since, err
	})
	report = s.report(testkit.Root)
	return report, cost
}

func countDistinct[T any](rows []T, nameOf func(T) string) int {
	names := map[string]bool{}
	for _, row := range rows {
		names[nameOf(row)] = true
	}
	return len(names)
}

func TestReportReadsEachRecordAboutOnce(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const count = 10000
	for name, c := range map[string]struct {
		call func(s *readSite, i int)
		rows func(admin.GetDepartureReportResponse) int
	}{
		"values": {
			func(s *readSite, i int) {
				s.put(fmt.Sprint("p", i), "String", "a")
				s.do(s.bob, "GetParameter", `"Name":"p%d"`, i)
			},
			func(r admin.GetDepartureReportResponse) int {
				return countDistinct(r.Values, func(v admin.ValueRead) string { return v.ARN })
			},
		},
		"leftovers": {
			func(s *readSite, _ int) { s.keyWith(s.bob, statement("Allow", "*", "kms:*", "")) },
			func(r admin.GetDepartureReportResponse) int {
				return countDistinct(r.NotEnded, func(l admin.Leftover) string { return l.What })
			},
		},
		"keys": {
			func(s *readSite, _ int) {
				s.MustAs(s.t, s.bob, "Encrypt", testkit.JSON{"KeyId": s.NewKey(s.t), "Plaintext": "AA=="})
			},
			func(r admin.GetDepartureReportResponse) int {
				return countDistinct(r.Keys, func(k admin.KeyUsed) string { return k.ARN })
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newReadSite(t)
			for i := range count {
				c.call(s, i)
				s.Advance(time.Second / 4)
			}
			report, cost := s.measureReport(t)
			if rows := c.rows(report); rows != count || cost.records > count*3/2 {
				t.Errorf("got %d rows from %d visits of a record, want %d from about as many", rows, cost.records, count)
			}
		})
	}
}

// Only rows fill a page, and records do not.
func TestRepeatedCallsNeedNoFurtherPages(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	s := newReadSite(t)
	key := s.NewKey(t)
	s.put("p", "String", "a")
	for i := range 6000 {
		s.do(s.bob, "GetParameter", `"Name":"p"`)
		s.MustAs(t, s.bob, "Encrypt", testkit.JSON{"KeyId": key, "Plaintext": "AA=="})
		s.MustAs(t, s.bob, "PutKeyPolicy", testkit.JSON{"KeyId": key, "Policy": policyOf(statement("Allow", "*", "kms:*", fmt.Sprintf(`,"Sid":"%d"`, i)))})
		s.Advance(time.Second / 4)
	}
	report, cost := s.measureReport(t)
	if len(report.Values) != 1 || len(report.Keys) != 1 || len(report.NotEnded) != 1 || cost.scans != 3 {
		t.Errorf("got %d values, %d keys and %d leftovers from %d scans, want one of each", len(report.Values), len(report.Keys), len(report.NotEnded), cost.scans)
	}
}
