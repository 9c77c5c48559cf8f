package kmsapi_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// wantSchedule checks the period and the date of the next rotation that a Region shows.
func wantSchedule(t *testing.T, s *testkit.Solo, region, key string, days int, next time.Time) {
	t.Helper()
	got := s.MustAs(t, testkit.Root.In(region), "GetKeyRotationStatus", obj{"KeyId": key})
	if got["KeyId"] != inRegion(testkit.ARN(key), region) || got["KeyRotationEnabled"] != true ||
		got["RotationPeriodInDays"] != float64(days) || got["NextRotationDate"] != float64(next.UnixMilli())/1000 {
		t.Errorf("%s: got %v, want %d days and the date %v", region, got, days, next)
	}
}

// Enabling rotation again with the same period or none keeps the schedule, also
// after the primary has moved. Each call is recorded. Another period starts at the time of the call.
func TestEnablingRotationAgain(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, obj{"Description": "kept"})
	replicate(t, s, key, inOtherRegion.Region)
	none, ninety := obj{"KeyId": key}, obj{"KeyId": key, "RotationPeriodInDays": 90}
	s.Must(t, "EnableKeyRotation", ninety)
	next := s.Now().Add(90 * oneDay)
	for _, body := range []obj{ninety, none} {
		s.Advance(oneDay)
		s.Lost = once(awstypes.ErrOutcomeUnknown)
		wantOutcome(t, s.Call(t, testkit.Root, "EnableKeyRotation", body), success)
		a := s.Call(t, testkit.Root, "EnableKeyRotation", body)
		wantOutcome(t, a, success)
		wantJSON(t, s.Record(t, a)["responseElements"], `{"keyId":"`+testkit.ARN(key)+`"}`)
		wantSchedule(t, s, testkit.Region, key, 90, next)
		wantSchedule(t, s, inOtherRegion.Region, key, 90, next)
	}
	if got := metadata(t, s, key)["Description"]; got != "kept" {
		t.Errorf("the description is %q", got)
	}
	s.Must(t, "UpdatePrimaryRegion", obj{"KeyId": key, "PrimaryRegion": inOtherRegion.Region})
	s.MustAs(t, inOtherRegion, "EnableKeyRotation", none)
	wantSchedule(t, s, testkit.Region, key, 90, next)

	s.MustAs(t, inOtherRegion, "EnableKeyRotation", obj{"KeyId": key, "RotationPeriodInDays": 100})
	wantSchedule(t, s, testkit.Region, key, 100, s.Now().Add(100*oneDay))
	s.MustAs(t, inOtherRegion, "DisableKeyRotation", none)
	s.MustAs(t, inOtherRegion, "EnableKeyRotation", none)
	wantSchedule(t, s, testkit.Region, key, 365, s.Now().Add(365*oneDay))
}

// A call that finds nothing to do is decided again if rotation is disabled before its command is applied.
func TestEnablingRotationRacesWithDisabling(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	body := obj{"KeyId": key, "RotationPeriodInDays": 90}
	s.Must(t, "EnableKeyRotation", body)
	s.Advance(oneDay)
	s.Fault = func(fsm.Command) error {
		s.Fault = nil
		s.Apply(t, fsm.SetKeyRotation{Account: testkit.Account, Region: testkit.Region, KeyID: key})
		return nil
	}
	s.Must(t, "EnableKeyRotation", body)
	wantSchedule(t, s, testkit.Region, key, 90, s.Now().Add(90*oneDay))
}

// A primary that waits for the deletion of its replicas still shows its schedule.
func TestRotationStatusInPendingReplicaDeletion(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := newPrimary(t, s, nil)
	replicate(t, s, key, inOtherRegion.Region)
	s.Must(t, "EnableKeyRotation", obj{"KeyId": key})
	s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
	wantSchedule(t, s, testkit.Region, key, 365, s.Now().Add(365*oneDay))
}

func TestListRotationsOfKeysThatNeverRotate(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, key := range []string{
		newKeyFor(t, s, "GenerateMac"), newKeyFor(t, s, "Sign"), newImportKey(t, s, "HMAC_256", "GENERATE_VERIFY_MAC"),
	} {
		wantJSON(t, s.Must(t, "ListKeyRotations", obj{"KeyId": key}), `{"Rotations":[],"Truncated":false}`)
		for _, include := range []string{"ALL_KEY_MATERIAL", "ROTATIONS_ONLY"} {
			wantOutcome(t, s.Call(t, testkit.Root, "ListKeyRotations", obj{"KeyId": key, "IncludeKeyMaterial": include}),
				validation("IncludeKeyMaterial is valid only for symmetric encryption keys."))
		}
	}
}
