package delivery_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
)

// An object is what a store keeps.
type object struct {
	content  []byte
	metadata map[string]string
}

// A fakeStore keeps objects in memory, in a bucket with a prefix. Some requests fail, with and without
// an effect.
type fakeStore struct {
	mu      sync.Mutex
	objects map[string]object
	puts    int
	fault   func(n int) bool
}

func (s *fakeStore) Put(_ context.Context, name string, content []byte, metadata map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.puts++
	broken := s.fault != nil && s.fault(s.puts)
	if !broken || s.puts%2 == 0 {
		s.objects["trail/"+name] = object{bytes.Clone(content), metadata}
	}
	if broken {
		return errFault
	}
	return nil
}

func (*fakeStore) Locate(name string) (string, string) { return "audits", "trail/" + name }

func (s *fakeStore) List(_ context.Context, prefix string) (names []string, err error) {
	for key := range s.objects {
		if name := strings.TrimPrefix(key, "trail/"); strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names, nil
}

func (s *fakeStore) Get(_ context.Context, name string) (io.ReadCloser, map[string]string, error) {
	o, ok := s.objects["trail/"+name]
	if !ok {
		return nil, nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(o.content)), o.metadata, nil
}

// text returns what is in an object.
func (s *fakeStore) text(t *testing.T, key string) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(s.objects[key].content))
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	return text
}

var signingKey = sync.OnceValue(func() *rsa.PrivateKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return key
})

func newBucket(s *fakeStore, c *clock) *delivery.Bucket {
	return delivery.NewBucket(delivery.BucketConfig{
		Store: s, Trail: "node-1", Now: c.now, Account: func() (string, bool) { return "999999999999", true },
		Key: func(context.Context) (*delivery.DigestKey, error) {
			return &delivery.DigestKey{Fingerprint: "f00d", Done: func() {}, Sign: func(message []byte) ([]byte, error) {
				sum := sha256.Sum256(message)
				return rsa.SignPKCS1v15(nil, signingKey(), crypto.SHA256, sum[:])
			}}, nil
		},
	})
}

// The names of objects (AWS CloudTrail: "Finding your CloudTrail log files", "CloudTrail digest
// file structure").
var (
	logName    = regexp.MustCompile(`^trail/AWSLogs/(\d{12})/CloudTrail/([a-z0-9-]+)/(\d{4}/\d\d/\d\d)/(\d{12})_CloudTrail_([a-z0-9-]+)_\d{8}T\d{4}Z_[A-Za-z0-9]{16}\.json\.gz$`)
	digestName = regexp.MustCompile(`^trail/AWSLogs/(\d{12})/CloudTrail-Digest/([a-z0-9-]+)/\d{4}/\d\d/\d\d/(\d{12})_CloudTrail-Digest_([a-z0-9-]+)_node-1_([a-z0-9-]+)_\d{8}T\d{6}Z\.json\.gz$`)
)

// records returns the eventIDs of the log files, by account and Region.
func (s *fakeStore) records(t *testing.T) map[string][]string {
	t.Helper()
	out := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		m := logName.FindStringSubmatch(key)
		if m == nil {
			if !digestName.MatchString(key) {
				t.Errorf("there is %s", key)
			}
			continue
		}
		var file struct {
			Records []struct{ EventID, EventTime, AwsRegion, RecipientAccountID string }
		}
		if err := json.Unmarshal(s.text(t, key), &file); err != nil || len(file.Records) == 0 {
			t.Fatalf("%s: %d records, %v", key, len(file.Records), err)
		}
		for _, r := range file.Records {
			day := strings.ReplaceAll(r.EventTime[:10], "-", "/")
			if r.AwsRegion != m[2] || m[5] != m[2] || m[4] != m[1] || m[3] != day || r.RecipientAccountID != m[1] && m[1] != "999999999999" {
				t.Errorf("%s has %+v", key, r)
			}
			out[m[1]+" "+m[2]] = append(out[m[1]+" "+m[2]], r.EventID)
		}
	}
	return out
}

// chain follows the digests of an account and a Region from the newest to the first, as AWS's
// documentation says ("Custom implementations of CloudTrail log file integrity validation"), and
// returns how many there are and how many files they name.
func (s *fakeStore) chain(t *testing.T, account, region string) (digests, files int) {
	t.Helper()
	var key string
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if m := digestName.FindStringSubmatch(name); m != nil && m[1] == account && m[2] == region {
			key = name
		}
	}
	start := ""
	for key != "" {
		text := s.text(t, key)
		var d struct {
			AwsAccountID, DigestStartTime, DigestEndTime, DigestS3Bucket, DigestS3Object, DigestPublicKeyFingerprint, DigestSignatureAlgorithm string
			PreviousDigestS3Bucket, PreviousDigestS3Object, PreviousDigestHashValue, PreviousDigestSignature                                   *string
			LogFiles                                                                                                                           []struct{ S3Bucket, S3Object, HashValue, HashAlgorithm string }
		}
		if err := json.Unmarshal(text, &d); err != nil {
			t.Fatal(err)
		}
		if d.DigestS3Bucket != "audits" || d.DigestS3Object != key || d.AwsAccountID != account || d.DigestPublicKeyFingerprint != "f00d" || start != "" && d.DigestEndTime != start {
			t.Errorf("%s says %+v", key, d)
		}
		previous := "null"
		if d.PreviousDigestSignature != nil {
			previous = *d.PreviousDigestSignature
		}
		hash := sha256.Sum256(text)
		signed := sha256.Sum256([]byte(d.DigestEndTime + "\naudits/" + key + "\n" + hex.EncodeToString(hash[:]) + "\n" + previous))
		signature, err := hex.DecodeString(s.objects[key].metadata["signature"])
		if err != nil || s.objects[key].metadata["signature-algorithm"] != "SHA256withRSA" {
			t.Fatalf("%s has the metadata %q", key, s.objects[key].metadata)
		}
		if err := rsa.VerifyPKCS1v15(&signingKey().PublicKey, crypto.SHA256, signed[:], signature); err != nil {
			t.Errorf("the signature of %s: %v", key, err)
		}
		for _, f := range d.LogFiles {
			sum := sha256.Sum256(s.text(t, f.S3Object))
			if f.S3Bucket != "audits" || f.HashAlgorithm != "SHA-256" || f.HashValue != hex.EncodeToString(sum[:]) {
				t.Errorf("%s names %+v", key, f)
			}
		}
		digests, files, start, key = digests+1, files+len(d.LogFiles), d.DigestStartTime, ""
		if d.PreviousDigestS3Object != nil {
			key = *d.PreviousDigestS3Object
			sum := sha256.Sum256(s.text(t, key))
			if *d.PreviousDigestHashValue != hex.EncodeToString(sum[:]) || *d.PreviousDigestSignature != s.objects[key].metadata["signature"] {
				t.Errorf("the digest before %s is another", d.DigestS3Object)
			}
		}
	}
	return digests, files
}

// TestBucket stores the records of several accounts and Regions for hours, while requests fail and
// the process restarts. Each record is stored once, and the digests list every file.
func TestBucket(t *testing.T) {
	t.Parallel()
	p, c := newFixture(t), &clock{at: time.Date(2026, 12, 1, 22, 10, 0, 0, time.UTC)}
	s := &fakeStore{objects: map[string]object{}}
	want := map[string][]string{}
	for range 12 { // half an hour each
		for i := range 20 {
			p.n++
			account, region := []string{"111122223333", "444455556666", ""}[i%3], []string{"us-east-1", "eu-central-1"}[i%2]
			r := record(p.n, account, region)
			r.Time = c.now().UnixMilli()
			if err := p.log.Append(t.Context(), r); err != nil {
				t.Fatal(err)
			}
			if account == "" {
				account = "999999999999"
			}
			want[account+" "+region] = append(want[account+" "+region], r.EventID)
		}
		s.fault = func(n int) bool { return n%7 == 0 } // the Sender is stopped before it tries again
		stop(p.start(t, newBucket(s, c)), 5*time.Second)
		s.fault = nil
		stop(p.start(t, newBucket(s, c)), time.Minute)
		c.add(30 * time.Minute)
	}
	got := s.records(t)
	for key := range want {
		slices.Sort(want[key])
		slices.Sort(got[key])
		if !slices.Equal(got[key], want[key]) {
			t.Errorf("%s has the records %q, want %q", key, got[key], want[key])
		}
	}
	if len(got) != 6 {
		t.Errorf("there are %d accounts and Regions", len(got))
	}
	for key := range want {
		account, region, _ := strings.Cut(key, " ")
		if digests, files := s.chain(t, account, region); digests != 5 || files != 11 {
			t.Errorf("%s has %d digests of %d files", key, digests, files)
		}
	}
	verifyStore(t, s)
}

// verifyStore verifies the store as it is, and finds each change of an object.
func verifyStore(t *testing.T, s *fakeStore) {
	t.Helper()
	keys := map[string]*rsa.PublicKey{"f00d": &signingKey().PublicKey}
	found, err := delivery.Verify(t.Context(), s, keys)
	if err != nil || found.Digests != 30 || found.Files != 66 || found.Unnamed != 6 || found.Until["111122223333 us-east-1 node-1"] != "2026-12-02T03:00:00Z" {
		t.Fatalf("got %+v, %v", found, err)
	}
	if _, err := delivery.Verify(t.Context(), s, nil); err == nil || !strings.Contains(err.Error(), "signed by another key") {
		t.Errorf("without a key: %v", err)
	}
	logs, digests := slices.Sorted(maps.Keys(s.objects)), []string(nil)
	logs = slices.DeleteFunc(logs, func(key string) bool {
		isDigest := digestName.MatchString(key)
		if isDigest {
			digests = append(digests, key)
		}
		return isDigest || !strings.Contains(key, "/2026/12/01/") // the latest are in no digest
	})
	for name, change := range map[string]func() string{ // returns what is found
		"a file is removed": func() string { delete(s.objects, logs[1]); return logs[1] },
		"two files change place": func() string {
			s.objects[logs[1]], s.objects[logs[2]] = s.objects[logs[2]], s.objects[logs[1]]
			return logs[1]
		},
		"a digest is removed":   func() string { delete(s.objects, digests[2]); return digests[2] },
		"a digest is another's": func() string { s.objects[digests[2]] = s.objects[digests[3]]; return digests[2] },
		"a signature is another's": func() string {
			s.objects[digests[2]] = object{s.objects[digests[2]].content, s.objects[digests[3]].metadata}
			return digests[2]
		},
	} {
		whole := maps.Clone(s.objects)
		want := strings.TrimPrefix(change(), "trail/")
		if _, err := delivery.Verify(t.Context(), s, keys); err == nil || !strings.HasPrefix(err.Error(), want+": ") {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
		s.objects = whole
	}
}
