package trailapi_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func (s *readSite) bobAt(address string) testkit.Caller {
	who := s.bob
	who.Source = testkit.Source
	who.Source.IP = address
	return who
}

func TestReportListsAddresses(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	key := s.NewKey(t)
	s.do(testkit.Root, "CreateSecret", `"Name":"db","SecretString":"a"`)
	s.do(s.bobAt("198.51.100.1"), "GetSecretValue", `"SecretId":"db"`)
	s.Advance(time.Minute)
	s.do(s.bobAt("198.51.100.1"), "GetSecretValue", `"SecretId":"db"`)
	s.MustAs(t, s.bobAt("2001:db8::2"), "Decrypt", testkit.JSON{"CiphertextBlob": s.NewBlob(t, key)})
	s.do(s.bobAt("198.51.100.3").In("eu-west-1"), "CreateSecret", `"Name":"far","SecretString":"a"`)
	wantSpans := func(who testkit.Caller, want map[string]time.Duration) {
		t.Helper()
		report := s.report(who)
		got := map[string]time.Duration{}
		for _, a := range report.Addresses {
			got[a.Address] = max(got[a.Address], a.LastUse.Sub(a.FirstUse))
		}
		if !maps.Equal(got, want) || report.MoreAddresses {
			t.Errorf("got %v and more is %t, want %v", got, report.MoreAddresses, want)
		}
	}
	wantSpans(testkit.Root, map[string]time.Duration{"198.51.100.1": time.Minute, "2001:db8::2": 0, "198.51.100.3": 0})
	wantSpans(testkit.Other, nil)
	local, _ := s.NewUser(t, testkit.Account, "local", policyOf(`{"Effect":"Allow","Action":"cloudtrail:LookupEvents","Resource":"*",`+
		`"Condition":{"StringEquals":{"aws:RequestedRegion":"`+testkit.Region+`"}}}`))
	wantSpans(local, map[string]time.Duration{"198.51.100.1": time.Minute, "2001:db8::2": 0})
}

func TestReportSaysThatItsAddressesAreCut(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	s.do(testkit.Root, "CreateSecret", `"Name":"db","SecretString":"a"`)
	for count := 1; count <= 101; count++ {
		s.do(s.bobAt(fmt.Sprint("198.51.100.", count)), "GetSecretValue", `"SecretId":"db"`)
		if count < 100 {
			continue
		}
		if report := s.report(testkit.Root); len(report.Addresses) != 100 || report.MoreAddresses != (count > 100) {
			t.Errorf("of %d addresses, got %d, and more is %t", count, len(report.Addresses), report.MoreAddresses)
		}
	}
}
