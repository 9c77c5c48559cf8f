package store

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/audit"
)

// eventDelete is the retention record. The log writes it before deleting its oldest files, to state
// which line will be the first afterwards:
//
//	"serviceEventDetails":{"firstSeq":8,"firstPrev":"<SHA-256 of line 7, hex>"}
//
// A field "unread" gives the number of deleted lines that each Hold's owner has not read.
//
// The first line contains the same hash, and the chain links everything from there to the retention
// record. The newest retention record therefore proves that no later line is missing.
const eventDelete = "DeleteAuditRecords"

// A logStart is the first line that a log claims to have.
type logStart struct {
	seq  uint64
	prev [32]byte // the previous line's hash, as the first line gives it
}

// startOf returns the start of a log that begins with the file first. If its first line is damaged,
// the hash comes from the previous file.
func startOf(dir string, previous, first logFile) (logStart, error) {
	b := logStart{seq: first.first}
	var line []byte
	in, err := first.open(dir)
	if err == nil {
		defer in.Close()
		line, err = (&lines{in: in}).next()
	}
	if err == nil {
		_, b.prev, err = parseLink(line)
	}
	if !isDamage(err) {
		return b, err
	}
	end, err := endOfDamaged(dir, previous)
	b.prev = end.hash
	return b, err
}

// record turns r, which is a service event, into the retention record for b.
func (b logStart) record(r *audit.Record) *audit.Record {
	r.EventName, r.EventSource, r.ServiceEvent = eventDelete, audit.SourceAdmin, true
	r.Details.Int("firstSeq", int64(b.seq))
	r.Details.String("firstPrev", hex.EncodeToString(b.prev[:]))
	return r
}

// parseLogStart parses a retention record. It reports false for any other line.
func parseLogStart(line []byte) (b logStart, ok bool) {
	if !bytes.Contains(line, []byte(`"eventName":"`+eventDelete+`"`)) { // only a quick filter: callers can put this text in a record too
		return b, false
	}
	var r struct {
		EventSource string `json:"eventSource"`
		EventName   string `json:"eventName"`
		EventType   string `json:"eventType"`
		Details     struct {
			Seq  uint64 `json:"firstSeq"`
			Prev string `json:"firstPrev"`
		} `json:"serviceEventDetails"`
	}
	if json.Unmarshal(line, &r) != nil || r.EventSource != audit.SourceAdmin || r.EventName != eventDelete || r.EventType != audit.EventOfService {
		return b, false
	}
	prev, err := hex.DecodeString(r.Details.Prev)
	if err != nil || len(prev) != len(b.prev) || r.Details.Seq == 0 {
		return b, false
	}
	return logStart{r.Details.Seq, [32]byte(prev)}, true
}

var errLogStart = errors.New("the retention record does not match the actual start of the log")

// startChecker checks a log's lines against its retention records and against Marks.
type startChecker struct {
	files     map[uint64][32]byte // the prev hash of each file's first line, by sequence number
	first     uint64              // sequence number of the first line present
	announced bool                // a retention record names a start that is present
	marks     []Mark              // records that the log must have contained
	// mirror is set for a Mirror, whose retention records describe the original log, not the copy.
	mirror bool
}

// see checks the next line.
func (b *startChecker) see(line []byte) error {
	seq, prev, err := parseLink(line)
	if err != nil {
		return err
	}
	if b.first == 0 {
		b.first = seq
	}
	if _, isFirst := b.files[seq]; isFirst {
		b.files[seq] = prev
	}
	for _, m := range b.marks {
		if seq == m.Seq+1 && prev != m.Hash && m.Seq > 0 {
			return errOtherMark
		}
	}
	if b.mirror {
		return nil
	}
	announced, ok := parseLogStart(line)
	if !ok || announced.seq < b.first { // an earlier start, since deleted
		return nil
	}
	if have, isFirst := b.files[announced.seq]; !isFirst || have != announced.prev {
		return fmt.Errorf("%w: line %d", errLogStart, announced.seq)
	}
	b.announced = true
	return nil
}
