package usage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/internal/sys/boltcheck"
)

// bbolt has no checksums over keys and values, so a flipped bit would change a bill. Each
// transaction therefore stores the sum of the checksums of all entries, with its own id. Stored data
// may have no such sum, or that of an older transaction.
const sumSize = 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is one entry's contribution to the sum.
func checksum(path []string, key, value []byte) uint64 {
	var sum uint32
	for _, name := range path {
		sum = crc32.Update(sum, castagnoli, []byte(name))
	}
	return uint64(crc32.Update(crc32.Update(sum, castagnoli, key), castagnoli, value))
}

// errDamaged is wrapped by errors about the content of the file, as opposed to those of the system.
var errDamaged = boltcheck.ErrDamaged

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errDamaged, fmt.Sprintf(format, args...))
}

// checkFile reads the whole file and returns the sum of its entries. Errors about the content wrap
// errDamaged.
func checkFile(path string) (sum uint64, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, damaged("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	c := contents{buckets: map[string]bool{}}
	txid, err := boltcheck.Walk(f, info.Size(), c.visit)
	if err != nil {
		return 0, err
	}
	for _, name := range []string{bucketRows, bucketLogs, bucketGaps, bucketLives, bucketWrites} {
		if len(c.buckets) > 0 && !c.buckets[name] {
			return 0, damaged("the bucket %s is missing", name)
		}
	}
	if c.stored != nil && binary.BigEndian.Uint64(c.stored) == txid && binary.BigEndian.Uint64(c.stored[8:]) != c.sum {
		return 0, damaged("its checksum does not match")
	}
	return c.sum, nil
}

// contents accumulates what checkFile has read from a file.
type contents struct {
	buckets map[string]bool // of the top level
	sum     uint64
	stored  []byte // a transaction ID, and the sum after that transaction
}

func (c *contents) visit(path []string, key, value []byte) error {
	isMonth := len(path) == 1 && path[0] == bucketRows
	switch {
	case (value == nil) != (len(path) == 0 || isMonth), isMonth && len(key) != monthSize:
		return damaged("a bucket is misplaced")
	case len(path) == 0:
		c.buckets[string(key)] = true
	case path[0] == bucketSum && len(value) == sumSize:
		c.stored = value
	case value != nil:
		c.sum += checksum(path, key, value)
		return checkEntry(path[0], key, value)
	}
	return nil
}

// checkEntry checks that an entry can be decoded.
func checkEntry(bucket string, key, value []byte) error {
	switch bucket {
	case bucketRows, bucketLives:
		if len(key) <= accountSize {
			return damaged("an entry has no account")
		}
		if bucket == bucketLives {
			return decode(value, new(lifetime))
		}
	case bucketLogs:
		return decode(value, new(position))
	case bucketGaps:
		return decode(value, new(gap))
	case bucketHistory:
		return decode(value, new(history))
	}
	return nil
}

func decode(value []byte, into any) error {
	if err := cbor.Unmarshal(value, into); err != nil {
		return damaged("%v", err)
	}
	return nil
}
