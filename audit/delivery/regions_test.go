package delivery_test

import (
	"bytes"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const tenant = "111122223333"

// A trailTest is a log, a bucket and their clock.
type trailTest struct {
	*fixture
	t     *testing.T
	store *fakeStore
	clock *clock
}

func newTrailTest(t *testing.T) *trailTest {
	return &trailTest{newFixture(t), t, &fakeStore{objects: map[string]object{}}, &clock{at: time.Date(2026, 12, 1, 10, 10, 0, 0, time.UTC)}}
}

// call records a call of the tenant in a Region.
func (x *trailTest) call(region, source string, refusal *awstypes.Error) {
	x.n++
	r := record(x.n, tenant, region)
	r.Time, r.EventSource, r.Err = x.clock.now().UnixMilli(), source, refusal
	r.Resources = []audit.Resource{{Account: tenant, ARN: awstypes.KeyARN(region, tenant, "1234abcd-12ab-34cd-56ef-1234567890ab")}}
	if err := x.log.Append(x.t.Context(), r); err != nil {
		x.t.Fatal(err)
	}
}

// hour delivers what there is, lets an hour pass, and makes its digests.
func (x *trailTest) hour() {
	stop(x.start(x.t, newBucket(x.store, x.clock)), time.Minute)
	x.clock.add(time.Hour)
	stop(x.start(x.t, newBucket(x.store, x.clock)), time.Minute)
}

// count returns the log files and the digests by Region, and the number of records.
func (x *trailTest) count() (files, digests map[string]int, records int) {
	files, digests = map[string]int{}, map[string]int{}
	for name := range x.store.objects {
		if m := logName.FindStringSubmatch(name); m != nil {
			files[m[2]]++
			records += bytes.Count(x.store.text(x.t, name), []byte(`"eventID"`))
		} else {
			digests[digestName.FindStringSubmatch(name)[2]]++
		}
	}
	return files, digests, records
}

func (x *trailTest) verify() (*delivery.Found, error) {
	return delivery.Verify(x.t.Context(), x.store, map[string]*rsa.PublicKey{"f00d": &signingKey().PublicKey})
}

// wantRemovalFound removes the oldest log file of a Region, which Verify must report as missing.
func (x *trailTest) wantRemovalFound(region string) {
	x.t.Helper()
	names := slices.Sorted(maps.Keys(x.store.objects))
	name := names[slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, "/CloudTrail/"+region+"/") })]
	delete(x.store.objects, name)
	if _, err := x.verify(); err == nil || !strings.HasPrefix("trail/"+err.Error(), name) {
		x.t.Errorf("without %s: got %v", name, err)
	}
}

var errDenied = &awstypes.Error{Code: awstypes.CodeAccessDenied}

// TestInventedRegions: calls that take no permission give an account no Region, and others at most 32.
// No record is lost by that.
func TestInventedRegions(t *testing.T) {
	t.Parallel()
	x := newTrailTest(t)
	x.call("eu-central-1", audit.SourceKMS, nil)
	x.hour()
	x.call("eu-central-1", audit.SourceKMS, errDenied)
	for i := range 40 {
		x.call(fmt.Sprint("zz-test-", i), audit.SourceKMS, errDenied)
		x.call(fmt.Sprint("zz-test-", i), "sts.amazonaws.com", nil) // GetCallerIdentity
	}
	x.hour()
	want := map[string]int{"eu-central-1": 2, "us-east-1": 1}
	if files, digests, records := x.count(); !maps.Equal(files, want) || !maps.Equal(digests, want) || records != x.n {
		t.Errorf("got the files %v, the digests %v and %d of %d records", files, digests, records, x.n)
	}
	for i := range 40 {
		x.call(fmt.Sprint("zz-test-", i), audit.SourceKMS, nil)
	}
	x.hour()
	if files, digests, records := x.count(); len(files) != 33 || len(digests) != 33 || records != x.n {
		t.Errorf("got the files %v, the digests %v and %d of %d records", files, digests, records, x.n)
	}
	if found, err := x.verify(); err != nil || found.Unnamed != 0 {
		t.Errorf("got %+v, %v", found, err)
	}
	x.wantRemovalFound("us-east-1")
}

// TestRegionsWithoutDigests: the bound holds without a key, too, and across restarts.
func TestRegionsWithoutDigests(t *testing.T) {
	t.Parallel()
	x := newTrailTest(t)
	for i := range 60 {
		x.call(fmt.Sprint("zz-test-", i), audit.SourceKMS, nil)
		if i%20 == 19 {
			cfg := delivery.BucketConfig{Store: x.store, Now: x.clock.now, Account: func() (string, bool) { return tenant, true }}
			stop(x.start(t, delivery.NewBucket(cfg)), time.Minute)
		}
	}
	x.call("zz-test-0", audit.SourceKMS, nil)
	x.hour()
	if files, digests, records := x.count(); len(files) != 33 || len(digests) != 1 || records != x.n {
		t.Errorf("got the files %v, the digests %v and %d of %d records", files, digests, records, x.n)
	}
}

// TestRegionsOfEarlierRelease: an account with too many chains gets no digests of empty hours outside
// us-east-1, and its chains stay linked.
func TestRegionsOfEarlierRelease(t *testing.T) {
	t.Parallel()
	x := newTrailTest(t)
	x.call("eu-central-1", audit.SourceKMS, nil)
	x.call("us-east-1", audit.SourceKMS, nil)
	x.hour()
	var invented []byte
	for i := range 40 {
		invented = fmt.Appendf(invented, `,{"account":%q,"region":"zz-test-%d","start":"2026-12-01T11:00:00Z"}`, tenant, 10+i)
	}
	file := filepath.Join(x.dir, "sent")
	writeFile(t, file, slices.Concat(bytes.TrimSuffix(withoutSum(readFile(t, file)), []byte("]}\n")), invented, []byte("]}\n")))
	x.call("zz-test-10", audit.SourceKMS, errDenied)
	x.hour()
	x.hour()
	x.call("eu-central-1", audit.SourceKMS, nil)
	x.hour()
	files, digests, records := x.count()
	if len(files) != 2 || !maps.Equal(digests, map[string]int{"eu-central-1": 2, "us-east-1": 4}) || records != x.n {
		t.Errorf("got the files %v, the digests %v and %d of %d records", files, digests, records, x.n)
	}
	if digests, files := x.store.chain(t, tenant, "eu-central-1"); digests != 2 || files != 2 {
		t.Errorf("the chain links %d digests of %d files", digests, files)
	}
	x.wantRemovalFound("eu-central-1")
}

// TestDamagedChains: a damaged state is never signed. The chain restarts, and the digests before that are
// still verified.
func TestDamagedChains(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(text []byte) []byte{
		"a flipped bit in a signature": func(text []byte) []byte {
			text[bytes.Index(text, []byte(`"signature":"`))+20] ^= 1
			return text
		},
		"no chain and no checksum": func(text []byte) []byte {
			return bytes.Replace(withoutSum(text), []byte(`"state":[`), []byte(`"state":[null,`), 1)
		},
	} {
		x := newTrailTest(t)
		x.call("us-east-1", audit.SourceKMS, nil)
		x.hour()
		file := filepath.Join(x.dir, "sent")
		writeFile(t, file, damage(readFile(t, file)))
		x.call("us-east-1", audit.SourceKMS, nil)
		x.hour()
		found, err := x.verify()
		if err != nil || found.Digests != 2 || found.Unnamed != 0 || len(found.Restarts) != 1 || !strings.Contains(found.Restarts[0], "T120000Z") {
			t.Errorf("%s: got %+v, %v", name, found, err)
		}
		if !json.Valid(readFile(t, file)) {
			t.Errorf("%s: the place was not written again", name)
		}
		x.wantRemovalFound("us-east-1")
	}
}

// TestInventedRegionsWithoutKeys: calls such as ListKeys start a chain only in a Region that AWS has.
func TestInventedRegionsWithoutKeys(t *testing.T) {
	t.Parallel()
	x := newTrailTest(t)
	for _, region := range []string{"zz-test-1", "zz-test-2", "eu-west-1"} {
		x.n++
		r := record(x.n, tenant, region)
		r.Time, r.EventName = x.clock.now().UnixMilli(), "ListKeys"
		if err := x.log.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	x.hour()
	want := map[string]int{"eu-west-1": 1, "us-east-1": 1}
	if files, digests, records := x.count(); !maps.Equal(files, want) || !maps.Equal(digests, want) || records != x.n {
		t.Errorf("got the files %v, the digests %v and %d of %d records", files, digests, records, x.n)
	}
}
