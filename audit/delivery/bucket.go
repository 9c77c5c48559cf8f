package delivery

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Store is an object store. Package internal/awss3 implements it.
type Store interface {
	// Put stores an object. It returns nil when the store has acknowledged all of it. An object of
	// that name is replaced.
	Put(ctx context.Context, name string, content []byte, metadata map[string]string) error
	// Locate returns the bucket and the object's full key in it.
	Locate(name string) (bucket, key string)
}

// A BucketConfig configures a Bucket. All fields except Key are required.
type BucketConfig struct {
	Store Store
	// Trail is the trail name in the names of digest files. It must be unique to this node.
	Trail string
	// Account returns the account that receives the records that belong to no account, or false
	// while that is not known.
	Account func() (id string, known bool)
	// Key returns the key that signs the next hour's digests. If Key is nil, no digests are
	// written.
	Key func(ctx context.Context) (*DigestKey, error)
	Now func() time.Time
}

const (
	// fileEvery is how long records are collected for one file, which matches CloudTrail's average.
	// fileBytes flushes them earlier, and so bounds a Bucket's memory.
	fileEvery = 5 * time.Minute
	fileBytes = 16 << 20
)

// A Bucket is a Target that writes files to an S3-compatible store in CloudTrail's layout (AWS
// CloudTrail: "Finding your CloudTrail log files"):
//
//	AWSLogs/ACCOUNT/CloudTrail/REGION/YYYY/MM/DD/ACCOUNT_CloudTrail_REGION_YYYYMMDDTHHmmZ_UNIQUE.json.gz
//
// Each file has the records of one account, Region and day. The files of us-east-1 also have the
// records of Regions that get no files of their own (digests.admit). UNIQUE is derived from the
// file's content, so storing a file is idempotent.
type Bucket struct {
	cfg   BucketConfig
	since time.Time // of the first line that is not stored; zero: none
	text  []byte    // the lines that are not stored
	files map[fileKey]*pending
	event search.Event
	digests
}

var _ Target = (*Bucket)(nil)

// A fileKey is what the records of a file have in common.
type fileKey struct {
	trailKey
	day string // as in names: 2006/01/02
}

// A pending file lists the start and end offsets of its lines in Bucket.text.
type pending struct {
	lines          [][2]int
	oldest, newest int64 // seconds since 1970
}

// A trailKey is the account and the Region of records.
type trailKey struct{ account, region string }

func (k trailKey) compare(o trailKey) int {
	return cmp.Or(cmp.Compare(k.account, o.account), cmp.Compare(k.region, o.region))
}

// NewBucket returns a target for a store.
func NewBucket(cfg BucketConfig) *Bucket { return &Bucket{cfg: cfg} }

// Resume implements Target. The state is the Regions of each account, with their digests.
func (b *Bucket) Resume(state []byte) error {
	b.since, b.text, b.files = time.Time{}, nil, map[fileKey]*pending{}
	return b.digests.resume(state)
}

// Send implements Target.
func (b *Bucket) Send(_ context.Context, lines [][]byte) (bool, error) {
	home, known := b.cfg.Account()
	if !known {
		return false, errors.New("the node does not know the operator account yet")
	}
	if b.since.IsZero() {
		b.since = b.cfg.Now()
	}
	for _, line := range lines {
		if err := b.event.Parse(line); err != nil { // the line was tampered with
			line, _ = json.Marshal(map[string]string{"damagedRecord": string(line)}) // cannot fail for strings
			b.event = search.Event{}
		}
		at := b.event.Time
		key := fileKey{trailKey{string(b.event.Account), string(b.event.Region)}, time.Unix(at, 0).UTC().Format("2006/01/02")}
		if !awstypes.ValidAccount(key.account) {
			key.account = home
		}
		key.trailKey = b.digests.admit(key.trailKey, usesRegion(&b.event))
		file := b.files[key]
		if file == nil {
			file = &pending{oldest: at}
			b.files[key] = file
		}
		start := len(b.text)
		b.text = append(b.text, line...)
		file.lines = append(file.lines, [2]int{start, len(b.text)})
		file.oldest, file.newest = min(file.oldest, at), max(file.newest, at)
	}
	return false, nil
}

// globalRegion is the Region of records about global resources, as in CloudTrail.
const globalRegion = "us-east-1"

// Due implements Target.
func (b *Bucket) Due() bool {
	now := b.cfg.Now()
	return !b.since.IsZero() && (now.Sub(b.since) >= fileEvery || len(b.text) >= fileBytes) || b.cfg.Key != nil && b.digests.due(now)
}

// Settle implements Target. It stores what was sent, and the digests of the hours that are over.
func (b *Bucket) Settle(ctx context.Context) (state []byte, settled bool, err error) {
	keys := slices.SortedFunc(maps.Keys(b.files), func(x, y fileKey) int { return cmp.Or(x.compare(y.trailKey), cmp.Compare(x.day, y.day)) })
	for _, key := range keys {
		file, err := b.store(ctx, key, b.files[key])
		if err != nil {
			return nil, false, err
		}
		if b.cfg.Key != nil {
			b.digests.add(key.trailKey, file, b.cfg.Now())
		}
	}
	b.since, b.text, b.files = time.Time{}, nil, map[fileKey]*pending{}
	if b.cfg.Key == nil {
		b.digests.suspend()
	} else {
		err = b.digests.make(ctx, &b.cfg)
	}
	state, encoded := json.Marshal(b.digests.chains)
	return state, true, cmp.Or(err, encoded)
}

// store stores one file.
func (b *Bucket) store(ctx context.Context, key fileKey, file *pending) (logFile, error) {
	var content bytes.Buffer
	hash, compressor := sha256.New(), gzip.NewWriter(&content)
	text := io.MultiWriter(hash, compressor) // neither ever fails
	before := `{"Records":[`
	for _, at := range file.lines {
		_, _ = io.WriteString(text, before)
		_, _ = text.Write(b.text[at[0]:at[1]])
		before = ","
	}
	_, _ = io.WriteString(text, "]}")
	_ = compressor.Close()
	sum := hash.Sum(nil)
	name := fmt.Sprintf("AWSLogs/%s/CloudTrail/%s/%s/%s_CloudTrail_%s_%s_%s.json.gz", key.account, key.region, key.day,
		key.account, key.region, time.Unix(file.newest, 0).UTC().Format("20060102T1504Z"), unique(sum))
	if err := b.cfg.Store.Put(ctx, name, content.Bytes(), nil); err != nil {
		return logFile{}, err
	}
	out := logFile{Hash: hex.EncodeToString(sum), Algorithm: hashAlgorithm, Newest: isoTime(file.newest), Oldest: isoTime(file.oldest)}
	out.Bucket, out.Object = b.cfg.Store.Locate(name)
	return out, nil
}

// unique returns the 16 letters and digits that make a CloudTrail file name unique.
func unique(sum []byte) string {
	text := new(big.Int).SetBytes(sum).Text(62)
	return fmt.Sprintf("%016s", text)[:16]
}

// isoTime formats a time for a digest.
func isoTime(seconds int64) string { return time.Unix(seconds, 0).UTC().Format(time.RFC3339) }

// Close implements Target.
func (*Bucket) Close() {}
