package delivery

import (
	"cmp"
	"compress/gzip"
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Objects gives read access to an object store. The Store of package internal/awss3 implements it.
type Objects interface {
	// List returns the names that begin with prefix.
	List(ctx context.Context, prefix string) ([]string, error)
	// Get returns an object. The error matches fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) (content io.ReadCloser, metadata map[string]string, err error)
	// Locate returns the bucket and the object's full key in it.
	Locate(name string) (bucket, key string)
}

// A Found summarizes what Verify has verified.
type Found struct {
	Digests int `json:"digests"`
	Files   int `json:"files"`   // listed in the digests
	Unnamed int `json:"unnamed"` // other files, which later digests may list
	// Until is the end of the last digest of each chain, by account, Region and node.
	Until map[string]string `json:"until"`
	// Restarts lists the digests that start a new chain although older digests exist, because the
	// node had lost its state or had no key. The removal of digests just before such a restart
	// cannot be detected.
	Restarts []string `json:"restarts,omitempty"`
}

const (
	// maxDigest bounds a digest, in bytes. A digest lists at most a few hundred files for each 16
	// MiB that a node sends at once.
	maxDigest = 64 << 20
	prefixAll = "AWSLogs/"
)

// digestForm extracts the account, Region and trail from a digest's name.
var digestForm = lazyre.New(`^AWSLogs/(\d{12})/CloudTrail-Digest/([a-z0-9-]+)/\d{4}/\d\d/\d\d/\d{12}_CloudTrail-Digest_[a-z0-9-]+_(.+)_[a-z0-9-]+_\d{8}T\d{6}Z\.json\.gz$`)

// Verify checks every digest that Buckets have written, and every file that the digests list. keys
// holds the public keys by fingerprint. The error names the first object that was changed or
// removed. Verify cannot detect that the last digests of a chain are missing; Found.Until says when
// each chain ends.
func Verify(ctx context.Context, store Objects, keys map[string]*rsa.PublicKey) (*Found, error) {
	names, err := store.List(ctx, prefixAll)
	if err != nil {
		return nil, err
	}
	chains, files := map[string][]string{}, map[string]bool{}
	for _, name := range names {
		if m := digestForm.FindStringSubmatch(name); m != nil {
			chain := m[1] + " " + m[2] + " " + m[3]
			chains[chain] = append(chains[chain], name)
		} else if strings.Contains(name, "/CloudTrail/") {
			files[name] = true
		}
	}
	v := &verification{store: store, keys: keys, files: files, found: &Found{Until: map[string]string{}}}
	for _, chain := range slices.Sorted(maps.Keys(chains)) {
		if v.found.Until[chain], err = v.chain(ctx, chains[chain]); err != nil {
			return nil, err
		}
	}
	if v.found.Digests == 0 {
		return nil, errors.New("the store has no digests")
	}
	v.found.Unnamed = len(files)
	return v.found, nil
}

var errMissing = errors.New("it is missing")

// A verification is the state of one call of Verify.
type verification struct {
	store Objects
	keys  map[string]*rsa.PublicKey
	files map[string]bool // not listed by any digest so far
	found *Found
}

// chain checks all digests of one account, Region and node. It returns when the last one ends.
func (v *verification) chain(ctx context.Context, names []string) (until string, err error) {
	slices.Sort(names)
	seen, first := map[string]bool{}, ""
	for _, name := range slices.Backward(names) {
		if seen[name] {
			continue
		}
		oldest, end, err := v.follow(ctx, name, seen)
		if err != nil {
			return "", err
		}
		until = cmp.Or(until, end)
		if oldest == "" {
			continue
		}
		if first != "" {
			v.found.Restarts = append(v.found.Restarts, first)
		}
		first = oldest
	}
	return until, nil
}

// follow walks a chain backward from a digest, and adds the names to seen. It returns the oldest
// digest that it reached, or "" if that links to one seen before, and the end time of the given
// digest.
func (v *verification) follow(ctx context.Context, name string, seen map[string]bool) (first, until string, err error) {
	bucket, whole := v.store.Locate("")
	here := func(otherBucket, object string) (name string, ok bool) { // the node may have used another store before
		name, ok = strings.CutPrefix(object, whole)
		if !ok || otherBucket != bucket {
			return "", false
		}
		return name, true
	}
	var next *digest
	for name != "" && !seen[name] {
		d, hash, signature, err := v.digest(ctx, name)
		if err == nil && next != nil && (deref(next.PreviousHash) != hash || deref(next.PreviousSignature) != signature || next.Start != d.End) {
			err = errors.New("it is not the digest that the next one names")
		}
		if err != nil {
			return "", "", fmt.Errorf("%s: %w", name, err)
		}
		for i := range d.Files {
			file, ok := here(d.Files[i].Bucket, d.Files[i].Object)
			if !ok {
				continue
			}
			if err := v.file(ctx, &d.Files[i], file); err != nil {
				return "", "", fmt.Errorf("%s: %w", file, err)
			}
		}
		v.found.Digests++
		seen[name] = true
		first, until, next = name, cmp.Or(until, d.End), d
		name, _ = here(deref(d.PreviousBucket), deref(d.PreviousObject))
	}
	if name != "" { // this digest's upload appeared to fail, and the chain continued from its predecessor
		first = ""
	}
	return first, until, nil
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// digest reads a digest and checks its signature.
func (v *verification) digest(ctx context.Context, name string) (d *digest, hash, signature string, err error) {
	content, metadata, err := v.store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		err = errMissing
	}
	if err != nil {
		return nil, "", "", err
	}
	defer content.Close()
	unpacked, err := gzip.NewReader(content)
	if err != nil {
		return nil, "", "", err
	}
	text, err := io.ReadAll(io.LimitReader(unpacked, maxDigest))
	if err != nil {
		return nil, "", "", err
	}
	d = new(digest)
	if err := json.Unmarshal(text, d); err != nil {
		return nil, "", "", err
	}
	if bucket, key := v.store.Locate(name); d.Bucket != bucket || d.Object != key {
		return nil, "", "", errors.New("it was stored under another name")
	}
	key := v.keys[d.Fingerprint]
	if key == nil {
		return nil, "", "", fmt.Errorf("it was signed by another key, whose fingerprint is %q", d.Fingerprint)
	}
	sum := sha256.Sum256(text)
	hash, signature = hex.EncodeToString(sum[:]), metadata["signature"]
	signed := sha256.Sum256(d.signed(hash))
	raw, err := hex.DecodeString(signature)
	if err != nil || rsa.VerifyPKCS1v15(key, crypto.SHA256, signed[:], raw) != nil {
		return nil, "", "", errors.New("its signature is wrong")
	}
	return d, hash, signature, nil
}

// file checks a file that a digest names.
func (v *verification) file(ctx context.Context, f *logFile, name string) error {
	content, _, err := v.store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return errMissing
	}
	if err != nil {
		return err
	}
	defer content.Close()
	hash := sha256.New()
	unpacked, err := gzip.NewReader(content)
	if err == nil {
		_, err = io.Copy(hash, unpacked)
	}
	if err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != f.Hash {
		return errors.New("it was changed")
	}
	delete(v.files, name)
	v.found.Files++
	return nil
}
