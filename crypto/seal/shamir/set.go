package shamir

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"
)

// scalars provides the field in which the secret is shared.
//
//lint:ignore SA1019 quantum computers threaten the group's elements, but only its scalars are used
var scalars = group.Ristretto255

// MaxShares is the maximum number of shares in a set.
const MaxShares = 20

const (
	headFormat = 1
	fixedHead  = 1 + idSize + 1 + 1
	checkSize  = 8
	checkLabel = "kmsd/share-check/v1"
	keyLabel   = "kmsd/shamir-seal/v1"
)

// A set is the shares of one secret. On disk it is described by this header:
//
//	format 1 ‖ set ID 5 ‖ threshold 1 ‖ number of shares 1 ‖ for each share: hash 8
type set struct {
	head   []byte
	id     string
	needed int
	total  int
	shares []*share      // entered so far; none once the secret is known
	secret func() []byte // nil until the threshold is reached
}

func checkThreshold(needed, total int) error {
	if needed < 2 || needed > total || total > MaxShares {
		return fmt.Errorf("the threshold must be between 2 and the number of shares, and there can be at most %d shares", MaxShares)
	}
	return nil
}

// newSet generates a secret and splits it into shares. The returned set holds the secret.
func newSet(needed, total int) (*set, []*share, error) {
	id := make([]byte, idSize)
	_, _ = rand.Read(id) // never fails
	s := &set{id: alphabet.EncodeToString(id), needed: needed, total: total}
	s.head = append(append([]byte{headFormat}, id...), byte(needed), byte(total))
	secret := scalars.RandomNonZeroScalar(rand.Reader)
	var all []*share
	for i, part := range secretsharing.New(rand.Reader, uint(needed-1), secret).Share(uint(total)) {
		value, err := part.Value.MarshalBinary()
		if err != nil {
			return nil, nil, err
		}
		one := &share{s.id, i + 1, func() []byte { return value }}
		all = append(all, one)
		s.head = append(s.head, one.check()...)
	}
	if err := s.keep(secret); err != nil {
		return nil, nil, err
	}
	// Verify that the text form of the shares reconstructs the secret.
	again := &set{head: s.head, id: s.id, needed: needed, total: total}
	for _, one := range all[total-needed:] {
		typed, err := parseShare(one.text())
		if err != nil {
			return nil, nil, err
		}
		if err := again.add(typed); err != nil {
			return nil, nil, err
		}
	}
	if !bytes.Equal(again.secret(), s.secret()) {
		return nil, nil, errors.New("kmsd: the new shares do not reconstruct their secret")
	}
	return s, all, nil
}

// parseHead parses a set's header, and returns the bytes that follow it.
func parseHead(from []byte) (s *set, rest []byte, err error) {
	if len(from) < fixedHead || from[0] != headFormat {
		return nil, nil, errors.New("kmsd: the root key was sealed with shares in a format that this version does not support")
	}
	s = &set{id: alphabet.EncodeToString(from[1 : 1+idSize]), needed: int(from[fixedHead-2]), total: int(from[fixedHead-1])}
	end := fixedHead + s.total*checkSize
	if s.needed < 2 || s.needed > s.total || s.total > MaxShares || len(from) < end {
		return nil, nil, errors.New("kmsd: the metadata of the seal's shares was modified on disk")
	}
	s.head = from[:end:end]
	return s, from[end:], nil
}

// check returns the hash by which the share is recognized.
func (s *share) check() []byte {
	mac := hmac.New(sha256.New, s.value())
	fmt.Fprintf(mac, "%s\x00%d\x00%s", checkLabel, s.number, s.set)
	return mac.Sum(nil)[:checkSize]
}

// owns reports whether the share has the hash that the header lists for its number.
func (s *set) owns(one *share) bool {
	at := fixedHead + (one.number-1)*checkSize
	return one.number >= 1 && one.number <= s.total && bytes.Equal(one.check(), s.head[at:at+checkSize])
}

// add adds a share to this set. When the threshold is reached, it reconstructs the secret.
func (s *set) add(one *share) error {
	if s.secret != nil {
		return nil // one more than is needed
	}
	if !s.owns(one) {
		return fmt.Errorf("share %d does not belong to the set that it names", one.number)
	}
	if slices.ContainsFunc(s.shares, func(other *share) bool { return other.number == one.number }) {
		return fmt.Errorf("share %d was already entered: enter a different share", one.number)
	}
	s.shares = append(s.shares, one)
	if len(s.shares) < s.needed {
		return nil
	}
	parts := make([]secretsharing.Share, len(s.shares))
	for i, part := range s.shares {
		parts[i].ID = scalars.NewScalar().SetUint64(uint64(part.number))
		parts[i].Value = scalars.NewScalar()
		if err := parts[i].Value.UnmarshalBinary(part.value()); err != nil {
			return err
		}
	}
	secret, err := secretsharing.Recover(uint(s.needed-1), parts)
	if err != nil {
		return err
	}
	return s.keep(secret)
}

// keep stores the secret and wipes the shares.
func (s *set) keep(secret group.Scalar) error {
	value, err := secret.MarshalBinary()
	if err != nil {
		return err
	}
	s.secret = func() []byte { return value }
	s.forget()
	return nil
}

func (s *set) forget() {
	for _, one := range s.shares {
		clear(one.value())
	}
	s.shares = nil
}

// key derives the key for one use of the secret.
func (s *set) key(salt []byte) ([]byte, error) {
	return hkdf.Key(sha256.New, s.secret(), salt, keyLabel, keySize)
}
