package servicetest_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	day = 24 * time.Hour
	// scanWait is longer than the interval between two scans of the scheduler.
	scanWait = 61 * time.Second
)

// runLeader runs a service as the leader of a new term until it is stopped.
func runLeader(t *testing.T, s *testkit.Solo, by *service.Service) (stop func()) {
	t.Helper()
	opened := s.Apply(t, fsm.LeaderOpen{Term: 2, NodeID: "leader"})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		by.Lead(ctx, opened)
	}()
	return func() {
		cancel()
		<-done
	}
}

// advanceAndScan advances the clocks and lets the scheduler scan.
func advanceAndScan(s *testkit.Solo, d time.Duration) {
	s.Advance(d)
	synctest.Sleep(scanWait)
}

func key(t testing.TB, s *testkit.Solo, id string) *fsm.Key {
	t.Helper()
	k, ok := s.Machine.View().Key(testkit.Region, id)
	if !ok {
		t.Fatalf("no key %s", id)
	}
	return k
}

// generations returns the IDs of a key's materials, oldest first.
func generations(t testing.TB, s *testkit.Solo, id string) (ids []string) {
	t.Helper()
	list, _ := s.Machine.View().Materials(id, 0, 1000)
	for _, m := range list {
		ids = append(ids, m.ID)
	}
	return ids
}

// plainKeys creates many keys directly in the state, with dummy material.
func plainKeys(t testing.TB, s *testkit.Solo, n int) []string {
	t.Helper()
	const policy = "{}"
	ids := make([]string, n)
	for i := range ids {
		ids[i] = service.NewUUID()
		material := fmt.Sprintf("%064x", i)
		s.Apply(t, fsm.CreateKey{
			Key: fsm.Key{
				Account: testkit.Account, Region: testkit.Region, ID: ids[i], Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt,
				Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer, State: awstypes.Enabled,
				PolicyHash: sha256.Sum256([]byte(policy)), CurrentMaterial: material,
			},
			Material: &fsm.Material{KeyID: ids[i], ID: material, Sealed: []byte{1}},
			Policy:   policy,
		})
	}
	return ids
}

func rotateEvery(t testing.TB, s *testkit.Solo, id string, days uint16) {
	t.Helper()
	s.Apply(t, fsm.SetKeyRotation{Account: testkit.Account, Region: testkit.Region, KeyID: id, Period: days})
}

func rotateOnDemand(t testing.TB, s *testkit.Solo, id string) {
	t.Helper()
	s.Apply(t, fsm.RotateKeyOnDemand{Account: testkit.Account, Region: testkit.Region, KeyID: id})
}

// scheduleDeletion returns the date.
func scheduleDeletion(t testing.TB, s *testkit.Solo, id string) time.Time {
	t.Helper()
	date := s.Now().Add(7 * day)
	s.Apply(t, fsm.ScheduleKeyDeletion{Account: testkit.Account, Region: testkit.Region, KeyID: id, Window: 7, DeletionDate: date.UnixMilli()})
	return date
}

func cancelDeletion(id string) fsm.CancelKeyDeletion {
	return fsm.CancelKeyDeletion{Account: testkit.Account, Region: testkit.Region, KeyID: id}
}

// Over ten years, each rotation happens on its day, at whatever hour the leader scans, and none
// shifts the later ones.
func TestRotationsOnTheDayForYears(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		periods := []uint16{90, 365, 2560}
		var ids []string
		for _, days := range periods {
			ids = append(ids, s.NewKey(t))
			rotateEvery(t, s, ids[len(ids)-1], days)
		}
		blob := s.NewBlob(t, ids[0])
		began := s.Now()
		// With the default interval, most of the test's work would be the audit log's timers.
		const poll = 100 * time.Millisecond
		stop := runLeader(t, s, s.NewServiceWith(func(c *service.Config) { c.DuePoll = poll }))
		for today := 1; today <= 3653; today++ {
			// At different hours of the days, from a minute after midnight to the evening.
			late := time.Minute + time.Duration(today%20)*time.Hour
			s.Advance(began.Add(time.Duration(today)*day + late).Sub(s.Now()))
			synctest.Sleep(2 * poll)
			for i, days := range periods {
				if got, want := len(generations(t, s, ids[i])), 1+today/int(days); got != want {
					t.Fatalf("day %d: the key that rotates every %d days has %d materials, want %d", today, days, got, want)
				}
				next := began.Add(time.Duration(1+today/int(days)) * time.Duration(days) * day)
				if got := key(t, s, ids[i]).NextRotation; got != next.UnixMilli() {
					t.Fatalf("day %d: every %d days: the next rotation is due %v, want %v", today, days, time.UnixMilli(got).UTC(), next)
				}
			}
		}
		stop()
		for i, n := range []int{40, 10, 1} {
			wantRotations(t, s, ids[i], n, "AUTOMATIC")
		}
		plain := s.Must(t, "Decrypt", obj{"CiphertextBlob": blob})
		if plain["KeyMaterialId"] != generations(t, s, ids[0])[0] {
			t.Error("what the first material encrypted was decrypted with another")
		}
	})
}

// wantRotations checks that a key was rotated n times, that each rotation has one audit record, and
// that the records agree with the state.
func wantRotations(t *testing.T, s *testkit.Solo, id string, n int, kind string) {
	t.Helper()
	materials := generations(t, s, id)
	if len(materials) != n+1 {
		t.Errorf("%d rotations, want %d", len(materials)-1, n)
		return
	}
	seen := map[any]bool{}
	rotation := 0
	for _, rec := range s.Events(t, "RotateKey") {
		details := rec["serviceEventDetails"].(obj)
		if details["keyId"] != id || seen[rec["eventID"]] {
			continue
		}
		seen[rec["eventID"]] = true
		if rotation++; rotation > n {
			break
		}
		wantSame(t, details, obj{"rotationType": kind, "keyOrigin": "AWS_KMS", "keyId": id,
			"previousKeyMaterialId": materials[rotation-1], "currentKeyMaterialId": materials[rotation]})
	}
	if rotation != n {
		t.Errorf("%d events, want %d", rotation, n)
	}
	for _, rec := range s.Events(t, "RotateKey") {
		if rec["errorCode"] != nil {
			t.Errorf("a refusal was recorded: %v", rec)
		}
	}
	if current := key(t, s, id).CurrentMaterial; current != materials[n] {
		t.Errorf("the current material is not the newest")
	}
}

// This checks each field of a rotation's audit record, and that the new material is in use.
func TestRotationRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		id := s.NewKey(t)
		rotateEvery(t, s, id, 90)
		stop := runLeader(t, s, s.Service)
		advanceAndScan(s, 90*day-time.Millisecond)
		wantRotations(t, s, id, 0, "")
		advanceAndScan(s, time.Millisecond)
		stop()
		wantRotations(t, s, id, 1, "AUTOMATIC")
		rec := s.Events(t, "RotateKey")[0]
		for _, varies := range []string{"eventID", "serviceEventDetails", "kmsd"} {
			delete(rec, varies)
		}
		wantSame(t, rec, obj{
			"eventVersion": "1.11", "userIdentity": obj{"accountId": "111122223333", "invokedBy": "AWS Internal"},
			"eventTime": "2027-02-22T12:00:00Z", "eventSource": "kms.amazonaws.com", "eventName": "RotateKey", "awsRegion": "us-east-1",
			"sourceIPAddress": "AWS Internal", "userAgent": "AWS Internal", "requestParameters": nil, "responseElements": nil,
			"readOnly": false, "eventType": "AwsServiceEvent", "managementEvent": true, "recipientAccountId": "111122223333",
			"resources":     []any{obj{"accountId": "111122223333", "type": "AWS::KMS::Key", "ARN": testkit.ARN(id)}},
			"eventCategory": "Management",
		})
		blob := s.Must(t, "Encrypt", obj{"KeyId": id, "Plaintext": "AA=="})["CiphertextBlob"]
		if got := s.Must(t, "Decrypt", obj{"CiphertextBlob": blob})["KeyMaterialId"]; got != generations(t, s, id)[1] {
			t.Error("the new material does not encrypt")
		}
	})
}

// A rotation that was missed while the key was disabled happens as soon as it is enabled, without
// waiting for the next scan, and the schedule restarts.
func TestMissedRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		id := s.NewKey(t)
		rotateEvery(t, s, id, 90)
		s.Must(t, "DisableKey", obj{"KeyId": id})
		defer runLeader(t, s, s.Service)()
		advanceAndScan(s, 300*day)
		wantRotations(t, s, id, 0, "")
		s.Must(t, "EnableKey", obj{"KeyId": id})
		synctest.Sleep(time.Second)
		wantRotations(t, s, id, 1, "AUTOMATIC")
		if got, want := key(t, s, id).NextRotation, s.Now().Add(90*day).UnixMilli(); got != want {
			t.Errorf("the next rotation is due at %d, want %d", got, want)
		}
		// A rotation that is not overdue when the key is enabled keeps its date.
		s.Must(t, "DisableKey", obj{"KeyId": id})
		advanceAndScan(s, 89*day)
		s.Must(t, "EnableKey", obj{"KeyId": id})
		advanceAndScan(s, day-time.Millisecond)
		wantRotations(t, s, id, 1, "AUTOMATIC")
		advanceAndScan(s, time.Millisecond)
		wantRotations(t, s, id, 2, "AUTOMATIC")
	})
}

// An on-demand rotation runs immediately and once, even while the majority's clocks are behind this
// node's.
func TestRotationOnDemand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		s.Clocks = func() (time.Time, bool) { return s.Now().Add(-time.Minute), true }
		id := s.NewKey(t)
		stop := runLeader(t, s, s.Service)
		for n := 1; n <= 25; n++ {
			s.Must(t, "RotateKeyOnDemand", obj{"KeyId": id})
			synctest.Sleep(time.Second)
			wantRotations(t, s, id, n, "ON_DEMAND")
		}
		stop()
		status := s.Must(t, "GetKeyRotationStatus", obj{"KeyId": id})
		wantSame(t, status, obj{"KeyId": testkit.ARN(id), "KeyRotationEnabled": false})
		list := s.Must(t, "ListKeyRotations", obj{"KeyId": id})["Rotations"].([]any)
		if len(list) != 25 {
			t.Errorf("%d rotations are listed", len(list))
		}
	})
}

// While the members' clocks are unknown, on-demand tasks run and dated tasks do not.
func TestClocksNotKnown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		known := false
		s.Clocks = func() (time.Time, bool) { return s.Now(), known }
		asked, scheduled, ending := s.NewKey(t), s.NewKey(t), s.NewKey(t)
		rotateEvery(t, s, scheduled, 90)
		scheduleDeletion(t, s, ending)
		s.Advance(400 * day)
		rotateOnDemand(t, s, asked)
		stop := runLeader(t, s, s.Service)
		synctest.Sleep(10 * time.Minute)
		wantRotations(t, s, asked, 1, "ON_DEMAND")
		wantRotations(t, s, scheduled, 0, "")
		wantSame(t, stateOf(t, s, ending), awstypes.PendingDeletion)
		stop()
		known = true
		defer runLeader(t, s, s.Service)()
		synctest.Sleep(2 * time.Second)
		wantRotations(t, s, scheduled, 1, "AUTOMATIC")
		if n := len(s.Events(t, "DeleteKey")); n != 1 {
			t.Errorf("%d deletions, want 1", n)
		}
	})
}

// The leader's clock is a year ahead, and it knows too few other clocks to notice. Tasks that are
// due by the majority's clocks also get the majority's time.
func TestDueWorkCarriesTheMajoritysTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		id := s.NewKey(t)
		rotateEvery(t, s, id, 90)
		first := key(t, s, id).NextRotation
		due := s.Now().Add(90 * day)
		s.Clocks = func() (time.Time, bool) { return due.Add(time.Second), true }
		s.Advance(365 * day)
		stop := runLeader(t, s, s.Service)
		advanceAndScan(s, 0)
		stop()
		wantRotations(t, s, id, 1, "AUTOMATIC")
		if got, want := key(t, s, id).NextRotation, first+(90*day).Milliseconds(); got != want {
			t.Errorf("the next rotation is due at %d, want %d", got, want)
		}
		list, _ := s.Machine.View().Materials(id, 1, 1)
		if got := list[0].Rotated; got != due.Add(time.Second).UnixMilli() {
			t.Errorf("rotated at %d", got)
		}
		wantSame(t, s.Events(t, "RotateKey")[0]["eventTime"], any(due.Add(time.Second).Format("2006-01-02T15:04:05Z")))
	})
}

// A key is destroyed an hour after its date by both the majority's clocks and the leader's, and not
// earlier, whichever is ahead.
func TestDeletionIsNotEarly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		id := s.NewKey(t)
		s.NewAlias(t, "alias/app", id)
		date := scheduleDeletion(t, s, id)
		var majority atomic.Int64
		majority.Store(s.Now().UnixMilli())
		s.Clocks = func() (time.Time, bool) { return time.UnixMilli(majority.Load()), true }
		var proposed atomic.Int64
		s.Fault = func(cmd fsm.Command) error {
			if cmd.Type == fsm.TypeDeleteKey {
				proposed.Add(1)
			}
			return nil
		}
		stop := runLeader(t, s, s.Service)
		advanceAndScan(s, 365*day) // only the leader's clock
		s.Advance(-365 * day)
		majority.Add((365 * day).Milliseconds()) // only the majority's clocks
		advanceAndScan(s, 0)
		end := date.Add(time.Hour)
		majority.Store(end.UnixMilli() - 1)
		advanceAndScan(s, end.Sub(s.Now())-time.Millisecond)
		wantSame(t, stateOf(t, s, id), awstypes.PendingDeletion)
		if n := proposed.Load(); n != 0 {
			t.Errorf("%d deletions were proposed early", n)
		}
		majority.Add(1)
		advanceAndScan(s, time.Millisecond)
		if _, ok := s.Machine.View().Key(testkit.Region, id); ok || proposed.Load() != 1 {
			t.Errorf("an hour after its date the key is there: %v; %d deletions were proposed", ok, proposed.Load())
		}
		stop()
		stop = runLeader(t, s, s.NewService())
		majority.Add((365 * day).Milliseconds())
		advanceAndScan(s, 365*day)
		stop()
		wantDeleted(t, s, id, end, "alias/app")
		if n := proposed.Load(); n != 1 {
			t.Errorf("%d deletions were proposed", n)
		}
		a := s.Call(t, testkit.Root, "DescribeKey", obj{"KeyId": id})
		wantAnswer(t, a, "NotFoundException", "Key '"+testkit.ARN(id)+"' does not exist")
	})
}

// wantDeleted checks that there is one record of a key's deletion.
func wantDeleted(t *testing.T, s *testkit.Solo, id string, at time.Time, aliases ...string) {
	t.Helper()
	recs := s.Events(t, "DeleteKey")
	if len(recs) != 1 {
		t.Fatalf("%d records of deletions, want 1", len(recs))
	}
	wantSame(t, recs[0]["serviceEventDetails"], any(obj{"keyId": id, "kmsdPrefix": ""}))
	resources := []any{obj{"accountId": testkit.Account, "type": "AWS::KMS::Key", "ARN": testkit.ARN(id)}}
	for _, alias := range aliases {
		arn := "arn:aws:kms:us-east-1:" + testkit.Account + ":" + alias
		resources = append(resources, obj{"accountId": testkit.Account, "type": "AWS::KMS::Key", "ARN": arn})
	}
	wantSame(t, recs[0]["resources"], any(resources))
	wantSame(t, recs[0]["eventTime"], any(at.Format("2006-01-02T15:04:05Z")))
	wantSame(t, recs[0]["recipientAccountId"], any(testkit.Account))
	wantSame(t, recs[0]["errorCode"], nil)
}

// Below the floor, CancelKeyDeletion is refused, so the deletion must wait too.
func TestScheduledTasksWaitForTheFloor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.StartInVersion(t, fsm.FloorVersion-1)
		id := plainKeys(t, s, 1)[0]
		scheduleDeletion(t, s, id)
		defer runLeader(t, s, s.Service)()
		advanceAndScan(s, 8*day)
		wantSame(t, key(t, s, id).State, awstypes.PendingDeletion)
		s.Apply(t, fsm.VersionBump{Version: fsm.FloorVersion})
		advanceAndScan(s, 0)
		if _, exists := s.Machine.View().Key(testkit.Region, id); exists {
			t.Error("the key was not deleted at the floor")
		}
	})
}
