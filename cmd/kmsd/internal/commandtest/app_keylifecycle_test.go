package commandtest

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantRotation checks the period of a key's automatic rotation, which is 0 without one.
func (s *appSite) wantRotation(key string, days int) {
	s.t.Helper()
	var out struct{ RotationPeriodInDays int }
	mustWork(s.t, s.api().Call(s.t.Context(), "kms:GetKeyRotationStatus", appInput{"KeyId": key}, &out))
	if out.RotationPeriodInDays != days {
		s.t.Errorf("%s rotates every %d days, want %d", key, out.RotationPeriodInDays, days)
	}
}

func TestCreatorOfKeysTurnsOnOnlyYearlyRotation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		kept, replaced := s.createdKey("pay/tenants/kept"), s.createdKey("pay/tenants/replaced")
		others := []string{s.createdKey("pay/orders"), s.newKey("pay/tenants/untagged", appInput{})}
		s.all(0, "key rotate pay/tenants/kept --every 90d", "key rotate pay/tenants/replaced --every 90d")
		var own string
		s.as(s.app(0, "create checkout"+customerRights), func() {
			own = s.addCustomer(s.api(), "acme")
			for _, in := range []appInput{{"KeyId": own}, {"KeyId": kept}, {"KeyId": replaced, "RotationPeriodInDays": 365}} {
				mustWork(t, s.api().Call(t.Context(), "kms:EnableKeyRotation", in, nil))
			}
			for _, days := range []int{90, 364, 366, 2560} {
				s.wantRefused("kms:EnableKeyRotation", appInput{"KeyId": own, "RotationPeriodInDays": days})
			}
			s.wantRefused("kms:DisableKeyRotation", appInput{"KeyId": own})
			s.wantRefused("kms:RotateKeyOnDemand", appInput{"KeyId": own})
			for _, key := range others {
				s.wantRefused("kms:EnableKeyRotation", appInput{"KeyId": key})
			}
		})
		s.as(s.app(0, "create reader --key pay/tenants/"), func() { s.wantRefused("kms:EnableKeyRotation", appInput{"KeyId": own}) })
		for key, days := range map[string]int{own: 365, kept: 90, replaced: 365, others[0]: 0, others[1]: 0} {
			s.wantRotation(key, days)
		}
	})
}

func TestStoredRightToCreateKeysGainsRotationOnlyByARefresh(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.createdKey("pay/tenants/acme")
		app := s.app(0, "create checkout --no-rights")
		s.storePolicy(s.appPolicy("checkout"), s.editionText("prefixes-3"))
		s.app(0, "update checkout --delete-keys pay/tenants/", "kmsd policy refresh")
		s.app(0, "update checkout --remove-delete-keys pay/tenants/")
		s.as(app, func() { s.wantRefused("kms:EnableKeyRotation", appInput{"KeyId": key}) })

		s.app(0, "create current --key pay/tenants/")
		s.wantAbsent(s.line(0, "yes\n", "policy refresh", "These gain kms:EnableKeyRotation:", "1 of 1"), "current")
		s.wantPolicy(s.appPolicy("checkout"), s.editionText("prefixes-4"))
		s.as(app, func() { mustWork(t, s.api().Call(t.Context(), "kms:EnableKeyRotation", appInput{"KeyId": key}, nil)) })
		s.wantRotation(key, 365)
	})
}

func TestDeleteKeysAllowsOnlySchedulingADeletion(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		leaver, stayer := s.createdKey("pay/tenants/eu/leaver"), s.createdKey("pay/tenants/stayer")
		others := []string{s.createdKey("pay/orders"), s.createdKey("pay/tenants2/acme"), s.newKey("pay/tenants/untagged", appInput{})}
		app := s.app(0, "create eraser --no-rights")
		s.converges("app create eraser --delete-keys pay/tenants/", "+ deletes keys below pay/tenants/")
		s.wantPolicy(s.appPolicy("eraser"), s.editionText("deleter-4"))
		before := s.keyState(append(others, stayer)...)
		s.as(app, func() {
			mustWork(t, s.api().Call(t.Context(), "kms:ScheduleKeyDeletion", appInput{"KeyId": leaver, "PendingWindowInDays": 7}, nil))
			s.wantRefused("kms:CancelKeyDeletion", appInput{"KeyId": leaver})
			for _, action := range []string{"kms:DescribeKey", "kms:DisableKey", "kms:EnableKeyRotation"} {
				s.wantRefused(action, appInput{"KeyId": stayer})
			}
			s.wantRefused("kms:DeleteAlias", appInput{"AliasName": "alias/pay/tenants/stayer"})
			for _, key := range others {
				s.wantRefused("kms:ScheduleKeyDeletion", appInput{"KeyId": key})
			}
		})
		s.wantUse(false, app, stayer)
		s.line(0, "", fmt.Sprintf(`api DescribeKey {"KeyId":%q}`, leaver), "PendingDeletion")

		s.app(2, "update eraser --remove-delete-keys pay/tenants/eu/", "would stay allowed")
		s.converges("app create eraser --no-rights", "- deletes keys below pay/tenants/")
		s.as(app, func() { s.wantRefused("kms:ScheduleKeyDeletion", appInput{"KeyId": stayer}) })
		if after := s.keyState(append(others, stayer)...); after != before {
			t.Errorf("the refused calls have changed\n%s\nto\n%s", before, after)
		}
	})
}
