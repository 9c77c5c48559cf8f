package search

import (
	"bytes"
	"strings"
)

const (
	hour = 60 * 60 // in seconds
	// maxDetails is how many details a group can have in one hour of a segment.
	maxDetails = 256
)

// A table counts the calls on each key and secret in a segment, by group, hour and detail. It never
// evicts a row, so the size of a segment is its only bound.
type table struct {
	rows    []row
	rowAt   map[rowKey]int32
	details map[rowKey]int32 // the number of rows with a detail, by their key without it
	texts   []string
	textAt  map[string]int32
	buffer  []byte

	last    uint64 // the last line that was added
	skipped lineGap
}

// A rowKey refers to its texts by their indexes in table.texts.
type rowKey struct {
	// The resource is split after its last slash, because all keys of an account and Region begin alike.
	folder, resource int32
	group, name      int32
	hour             int32 // since 1970
	detail           Detail
}

type row struct {
	rowKey
	callCount
}

// A callCount says how many calls a row has, and where their records are.
type callCount struct {
	calls    uint64
	lastTime int64
	lastSeq  uint64
	blocks   uint64 // a bit for each block of the segment that has one
}

func (c *callCount) add(other callCount) {
	c.calls += other.calls
	c.lastTime = max(c.lastTime, other.lastTime)
	c.lastSeq = max(c.lastSeq, other.lastSeq)
	c.blocks |= other.blocks
}

// A lineGap is the newest run of lines that a table lacks: those between after and next. It is zero if
// there is none. Older runs need no tracking while Index.Gaps reports this one.
type lineGap struct{ after, next uint64 }

// newTable returns the table of the lines that follow after.
func newTable(after uint64) *table {
	return &table{
		rowAt: map[rowKey]int32{}, details: map[rowKey]int32{},
		texts: []string{""}, textAt: map[string]int32{"": 0}, last: after,
	}
}

// add counts an event of a block.
func (t *table) add(block int, e *Event) {
	t.skipTo(e.Seq)
	t.last = e.Seq
	e.eachKeyOrSecret(func(arn []byte) {
		t.row(t.keyOf(e, arn)).add(callCount{calls: 1, lastTime: e.Time, lastSeq: e.Seq, blocks: 1 << block})
	})
}

// skipTo notes the lines before next that were not added.
func (t *table) skipTo(next uint64) {
	if next > t.last+1 {
		t.skipped = lineGap{t.last, next}
	}
}

func (t *table) keyOf(e *Event, arn []byte) rowKey {
	key := rowKey{hour: int32(e.Time / hour)}
	t.buffer = appendFields(t.buffer[:0], e.Account, arn)
	at := bytes.LastIndexByte(t.buffer, '/') + 1
	key.folder, key.resource = t.intern(t.buffer[:at]), t.intern(t.buffer[at:])
	t.buffer = appendGroup(t.buffer[:0], e, arn)
	key.group = t.intern(t.buffer)
	if detail, name := e.detail(arn); detail != DetailNone {
		return t.withDetail(key, detail, name)
	}
	return key
}

// withDetail adds a detail to a row's key, or DetailOthers if there is no room for a new one.
func (t *table) withDetail(plain rowKey, detail Detail, name []byte) rowKey {
	key := plain
	key.detail = detail
	var isInterned bool
	key.name, isInterned = t.textAt[string(name)]
	if _, exists := t.rowAt[key]; exists && isInterned {
		return key
	}
	if t.details[plain] == maxDetails {
		plain.detail = DetailOthers
		return plain
	}
	t.details[plain]++
	key.name = t.intern(name)
	return key
}

func (t *table) row(key rowKey) *row {
	at, exists := t.rowAt[key]
	if !exists {
		at = int32(len(t.rows))
		t.rows = append(t.rows, row{rowKey: key})
		t.rowAt[key] = at
	}
	return &t.rows[at]
}

func (t *table) intern(text []byte) int32 {
	at, exists := t.textAt[string(text)]
	if !exists {
		at = int32(len(t.texts))
		t.texts = append(t.texts, string(text))
		t.textAt[t.texts[at]] = at
	}
	return at
}

func (t *table) resourceOf(r *row) string { return t.texts[r.folder] + t.texts[r.resource] }

// rowsOf returns a resource's rows, encoded as in a file.
func (t *table) rowsOf(resource string) (encoded []byte) {
	at := strings.LastIndexByte(resource, '/') + 1
	folder, rest := t.textAt[resource[:at]], t.textAt[resource[at:]]
	for i := range t.rows {
		if t.rows[i].resource == rest && t.rows[i].folder == folder {
			encoded = t.appendRow(encoded, &t.rows[i])
		}
	}
	return encoded
}
