package delivery

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// A DigestKey signs digests.
type DigestKey struct {
	// Fingerprint identifies the public key in each digest and in lists of public keys.
	Fingerprint string
	// Sign makes a signature by RSASSA-PKCS1-v1_5 with SHA-256.
	Sign func(message []byte) ([]byte, error)
	// Done releases the key.
	Done func()
}

const (
	hashAlgorithm      = "SHA-256"
	signatureAlgorithm = "SHA256withRSA"
	// digestEvery is the period that a digest covers, and digestRetry is the pause after a failure.
	digestEvery = time.Hour
	digestRetry = time.Minute
)

// digests writes the digest files that prove that no file in a store was changed or removed (AWS
// CloudTrail: "CloudTrail digest file structure"). Each account and Region has its own chain, which
// gets one digest an hour, even if there were no files.
type digests struct {
	chains  []*chain       // sorted by trailKey
	regions map[string]int // how many chains each account has, besides that of us-east-1
	retryAt time.Time      // when to retry after a failure
}

// A chain is the state needed for the next digest. It is saved with the delivery position.
type chain struct {
	Account string          `json:"account"`
	Region  string          `json:"region"`
	Start   time.Time       `json:"start,omitzero"`  // of the next digest; zero: the chain has not begun
	Files   []logFile       `json:"files,omitempty"` // that it will list
	Last    *previousDigest `json:"last,omitempty"`  // nil: there is no digest yet
}

func (c *chain) key() trailKey { return trailKey{c.Account, c.Region} }

// A previousDigest identifies the latest digest of a chain, to which the next one links.
type previousDigest struct {
	Bucket    string `json:"bucket"`
	Object    string `json:"object"`
	Hash      string `json:"hash"`
	Signature string `json:"signature"`
}

// A logFile is a digest's entry for a log file.
type logFile struct {
	Bucket    string `json:"s3Bucket"`
	Object    string `json:"s3Object"`
	Hash      string `json:"hashValue"` // of the text before it is compressed
	Algorithm string `json:"hashAlgorithm"`
	Newest    string `json:"newestEventTime"`
	Oldest    string `json:"oldestEventTime"`
}

// A digest is a digest file. The fields that are null in a chain's first digest are pointers.
type digest struct {
	Account            string    `json:"awsAccountId"`
	Start              string    `json:"digestStartTime"`
	End                string    `json:"digestEndTime"`
	Bucket             string    `json:"digestS3Bucket"`
	Object             string    `json:"digestS3Object"`
	Fingerprint        string    `json:"digestPublicKeyFingerprint"`
	SignatureAlgorithm string    `json:"digestSignatureAlgorithm"`
	Newest             *string   `json:"newestEventTime"`
	Oldest             *string   `json:"oldestEventTime"`
	PreviousBucket     *string   `json:"previousDigestS3Bucket"`
	PreviousObject     *string   `json:"previousDigestS3Object"`
	PreviousHash       *string   `json:"previousDigestHashValue"`
	PreviousAlgorithm  *string   `json:"previousDigestHashAlgorithm"`
	PreviousSignature  *string   `json:"previousDigestSignature"`
	Files              []logFile `json:"logFiles"`
}

// signed returns the message that a digest's signature covers. hash is the hash of the digest's
// text.
func (d *digest) signed(hash string) []byte {
	before := "null"
	if d.PreviousSignature != nil {
		before = *d.PreviousSignature
	}
	return []byte(d.End + "\n" + d.Bucket + "/" + d.Object + "\n" + hash + "\n" + before)
}

// add adds a file to the next digest of its chain, which admit has created. A file that was stored
// twice is listed once.
func (d *digests) add(key trailKey, file logFile, now time.Time) {
	i, _ := d.find(key)
	c := d.chains[i]
	if c.Start.IsZero() {
		c.Start = now.UTC().Truncate(digestEvery)
	}
	if !slices.Contains(c.Files, file) {
		c.Files = append(c.Files, file)
	}
}

// suspend ends all chains, because there is no signing key. The accounts keep their admitted
// Regions.
func (d *digests) suspend() {
	for _, c := range d.chains {
		*c = chain{Account: c.Account, Region: c.Region}
	}
}

// due reports whether a digest should be made.
func (d *digests) due(now time.Time) bool {
	return now.After(d.retryAt) && slices.ContainsFunc(d.chains, func(c *chain) bool { return d.chainDue(c, now) })
}

// chainDue reports whether a chain should get a digest. A chain that skips empty hours stays
// linked, because its next digest covers them.
func (d *digests) chainDue(c *chain, now time.Time) bool {
	if c.Start.IsZero() || now.Sub(c.Start) < digestEvery {
		return false
	}
	return len(c.Files) > 0 || !d.excessive(c.key())
}

// make writes a digest for each chain that is due, covering the completed hours.
func (d *digests) make(ctx context.Context, cfg *BucketConfig) error {
	now := cfg.Now().UTC()
	if !d.due(now) {
		return nil
	}
	key, err := cfg.Key(ctx)
	if err == nil {
		defer key.Done()
	}
	for _, c := range d.chains {
		if err == nil && d.chainDue(c, now) {
			err = c.make(ctx, cfg, key, now.Truncate(digestEvery))
		}
	}
	if err != nil {
		d.retryAt = now.Add(digestRetry)
		return fmt.Errorf("making digests: %w", err)
	}
	return nil
}

// make stores the chain's next digest.
func (c *chain) make(ctx context.Context, cfg *BucketConfig, key *DigestKey, end time.Time) error {
	name := fmt.Sprintf("AWSLogs/%s/CloudTrail-Digest/%s/%s/%s_CloudTrail-Digest_%s_%s_%s_%s.json.gz", c.Account, c.Region, end.Format("2006/01/02"),
		c.Account, c.Region, cfg.Trail, c.Region, end.Format("20060102T150405Z"))
	d := digest{
		Account: c.Account, Start: c.Start.Format(time.RFC3339), End: end.Format(time.RFC3339),
		Fingerprint: key.Fingerprint, SignatureAlgorithm: signatureAlgorithm, Files: append([]logFile{}, c.Files...),
	}
	d.Bucket, d.Object = cfg.Store.Locate(name)
	for i := range d.Files { // the timestamps have a fixed format, so they sort as strings
		f := &d.Files[i]
		if d.Newest == nil || f.Newest > *d.Newest {
			d.Newest = &f.Newest
		}
		if d.Oldest == nil || f.Oldest < *d.Oldest {
			d.Oldest = &f.Oldest
		}
	}
	if last := c.Last; last != nil {
		d.PreviousBucket, d.PreviousObject, d.PreviousHash, d.PreviousSignature = &last.Bucket, &last.Object, &last.Hash, &last.Signature
		d.PreviousAlgorithm = new(string(hashAlgorithm))
	}
	text, err := json.Marshal(d)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(text)
	hash := hex.EncodeToString(sum[:])
	signature, err := key.Sign(d.signed(hash))
	if err != nil {
		return err
	}
	last := &previousDigest{d.Bucket, d.Object, hash, hex.EncodeToString(signature)}
	metadata := map[string]string{"signature": last.Signature, "signature-algorithm": signatureAlgorithm}
	if err := cfg.Store.Put(ctx, name, compressed(text), metadata); err != nil {
		return err
	}
	c.Start, c.Files, c.Last = end, nil, last
	return nil
}

func compressed(text []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(text) // writing to a buffer cannot fail
	_ = w.Close()
	return out.Bytes()
}
