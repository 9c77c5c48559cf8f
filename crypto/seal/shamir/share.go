package shamir

import (
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The text form of a share is its number, its set ID and its value, for example
//
//	3-7QK3F0A2-…
//
// followed by seven more groups of eight letters and digits. They encode the 32-byte value and the
// first three bytes of a hash of the whole share. The alphabet has no I, L, O or U.
const (
	idSize    = 5 // of a set, in bytes
	valueSize = 32
	sumSize   = 3
	textSize  = (idSize + valueSize + sumSize) * 8 / 5
	groupSize = 8
	sumLabel  = "kmsd/share/v1"
)

var alphabet = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// readable corrects the letters that look like digits of the alphabet.
var readable = strings.NewReplacer("O", "0", "I", "1", "L", "1")

// A share is one person's part of the secret.
type share struct {
	set    string
	number int
	value  func() []byte // a closure hides it from formatters
}

// ErrNoShare is the error for text without an intact unseal share.
var ErrNoShare = errors.New("this is not a share, or it contains a typo: a share is a number and eight groups of eight letters and digits")

// text returns the share for its owner.
func (s *share) text() string {
	value := slices.Concat(s.value(), s.sum())
	defer clear(value)
	all := alphabet.EncodeToString(value)
	var out strings.Builder
	out.WriteString(strconv.Itoa(s.number) + "-" + s.set)
	for ; all != ""; all = all[groupSize:] {
		out.WriteString("-" + all[:groupSize])
	}
	return out.String()
}

func (s *share) sum() []byte {
	hash := sha256.Sum256(fmt.Appendf(nil, "%s\x00%d\x00%s\x00%x", sumLabel, s.number, s.set, s.value()))
	return hash[:sumSize]
}

// decodeShare returns the share that consists of exactly these letters and digits, or nil.
func decodeShare(text string) *share {
	text = readable.Replace(text)
	at := len(text) - textSize
	if at < 1 {
		return nil
	}
	number, err := strconv.Atoi(text[:at])
	if err != nil || number < 1 || number > MaxShares {
		return nil
	}
	set, rest := text[at:at+groupSize], text[at+groupSize:]
	value, err := alphabet.DecodeString(rest)
	if err != nil {
		return nil
	}
	s := &share{set, number, func() []byte { return value[:valueSize:valueSize] }}
	if string(s.sum()) != string(value[valueSize:]) {
		return nil
	}
	return s
}
