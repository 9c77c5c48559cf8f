package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// VerifyBefore reads up to limit lines of the log in dir that end with the line end. It returns the earliest
// mark from which an unbroken chain of those lines leads to end. That is end itself if the log lacks that line,
// cannot be read, or ctx is done.
func VerifyBefore(ctx context.Context, dir string, end Mark, limit uint64) Mark {
	if limit > 1 && VerifyBefore(ctx, dir, end, 1) == end { // this spares reading an unrelated log
		return end
	}
	r := NewReader(dir, end.Seq-min(end.Seq, limit))
	defer r.Close()
	var start, reached Mark
	for reached.Seq < end.Seq && ctx.Err() == nil {
		line, seq, err := r.Next()
		if gap, ok := errors.AsType[*GapError](err); ok && gap.First > gap.After {
			continue
		}
		if err != nil {
			break
		}
		_, prev, err := parseLink(line)
		if err != nil {
			continue
		}
		previous := Mark{seq - 1, prev}
		if previous != reached {
			start = previous
		}
		reached = Mark{seq, sha256.Sum256(line)}
	}
	if reached != end {
		return end
	}
	return start
}

// FormatMark returns a mark as RECORD:HASH.
func FormatMark(m Mark) string { return fmt.Sprintf("%d:%x", m.Seq, m.Hash) }

// ParseMark reads the result of FormatMark.
func ParseMark(text string) (m Mark, ok bool) {
	number, digits, _ := strings.Cut(text, ":")
	seq, seqErr := strconv.ParseUint(number, 10, 64)
	hash, hashErr := hex.DecodeString(digits)
	if seqErr != nil || hashErr != nil || len(hash) != sha256.Size {
		return Mark{}, false
	}
	return Mark{seq, [sha256.Size]byte(hash)}, true
}
