package compare

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Search returns one page of the cluster's audit records.
type Search func(context.Context, *admin.SearchAuditRequest) (*admin.SearchAuditResponse, error)

// An AuditLog is a directory that may hold the only copy of audit records.
type AuditLog struct {
	Dir    string `json:"dir"`
	Reason string `json:"reason"`
	// Records are set if Dir is not a log, but has a state with these records. A state holds the record of
	// a write until a log is known to have it.
	Records []string `json:"records,omitempty"`
}

// PendingRecords returns the audit records in the source's state that the cluster is not known to have.
func PendingRecords(ctx context.Context, dir string, live, source *fsm.Snapshot, search Search) []AuditLog {
	if live.Contains(source.Position()) {
		return nil
	}
	log := AuditLog{Dir: dir}
	var failure error
	for _, pending := range source.View().PendingAudit(0, maxPending) {
		r, err := decodePending(pending)
		if err = cmp.Or(failure, err); err == nil {
			_, err = r.find(ctx, search)
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, errLacksRecord) {
			failure = err // no further search would succeed
		}
		log.Reason = cmp.Or(failure, errors.New("the cluster lacks the records of its last writes")).Error()
		log.Records = append(log.Records, r.line)
	}
	if log.Records == nil {
		return nil
	}
	return []AuditLog{log}
}

func decodePending(pending fsm.PendingAudit) (auditRecord, error) {
	record, err := audit.DecodeRecord(pending.Record)
	if err != nil {
		return auditRecord{line: fmt.Sprintf("the record of log entry %d is damaged", pending.Index)}, err
	}
	record.Err = pending.Err
	return auditRecord{Time: time.UnixMilli(record.Time), ID: record.EventID, line: string(record.AppendJSON(nil)), seq: pending.Index}, nil
}

// maxPending is above the number of audit records that a state holds.
const maxPending = 1 << 20

var errLacksRecord = errors.New("the cluster lacks record")

// AuditLogs returns the logs in a node's data directory, its own and its copies of others, that the cluster
// is not known to have in full. It looks in every subdirectory, because audit.dir can name any.
//
// Only with thorough does the cluster read all of these records. Without it, the list may be incomplete.
func AuditLogs(ctx context.Context, dataDir string, thorough bool, search Search) (only []AuditLog) {
	entries, err := os.ReadDir(dataDir)
	if err != nil {
		return []AuditLog{{Dir: dataDir, Reason: err.Error()}}
	}
	for _, entry := range entries {
		dir := filepath.Join(dataDir, entry.Name())
		if info, err := os.Stat(dir); err == nil && info.IsDir() && entry.Name() != "lost+found" {
			only = append(only, logsIn(ctx, dir, thorough, search)...)
		}
	}
	return only
}

func logsIn(ctx context.Context, dir string, thorough bool, search Search) (only []AuditLog) {
	check := func(dir string) {
		if err := checkLog(ctx, dir, thorough, search); err != nil {
			only = append(only, AuditLog{Dir: dir, Reason: err.Error()})
		}
	}
	check(dir)
	copiesDir := filepath.Join(dir, "nodes")
	copies, err := os.ReadDir(copiesDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		only = append(only, AuditLog{Dir: copiesDir, Reason: err.Error()})
	}
	for _, entry := range copies {
		if entry.IsDir() {
			check(filepath.Join(copiesDir, entry.Name()))
		}
	}
	return only
}

// tailSize is how many of a log's last records are looked for, at most.
const tailSize = 32

// checkLog looks for the first and the last records of a log in the cluster, and if thorough, for all between them.
func checkLog(ctx context.Context, dir string, thorough bool, search Search) error {
	oldest, newest, err := store.Extent(dir)
	if err != nil || oldest == 0 {
		return err
	}
	head, err := readRecords(dir, oldest-1, 1, false)
	if err != nil || len(head) == 0 {
		return err
	}
	tail, err := readRecords(dir, max(oldest-1, newest-min(newest, tailSize)), tailSize, true)
	if err != nil {
		return err
	}
	if len(tail) == 0 {
		return errors.New("its last records cannot be read")
	}
	first := head[0]
	// A node that is cut off or removed cannot pass on its start and stop, which are no reason to keep its disk.
	for len(tail) > 1 && tail[len(tail)-1].isStartOrStop() {
		tail = tail[:len(tail)-1]
	}
	if tail[0].seq == first.seq && len(tail) == 1 && first.isStartOrStop() {
		return nil
	}
	shared, err := checkTail(ctx, tail, first.seq, search)
	if err != nil {
		return err
	}
	if _, err := first.find(ctx, search); err != nil || !thorough {
		return err
	}
	return checkChain(ctx, first.seq, shared, search)
}

// checkChain makes the cluster read its records from end back to firstSeq.
func checkChain(ctx context.Context, firstSeq uint64, end store.Mark, search Search) error {
	for end.Seq >= firstSeq {
		page, err := search(ctx, &admin.SearchAuditRequest{VerifyBefore: new(store.FormatMark(end))})
		if err != nil {
			return fmt.Errorf("verifying the cluster's copy: %w", err)
		}
		start, ok := store.ParseMark(page.VerifiedAfter)
		if !ok || start.Seq >= end.Seq {
			return fmt.Errorf("record %d is missing or damaged on the node that was asked", end.Seq)
		}
		end = start
	}
	return nil
}

// checkTail goes back through the last records until the cluster has the very same line, which vouches for
// the earlier ones with its hash. Numbers prove nothing, because a restored node reuses them. Nor does the
// same event, because a new leader records the last writes again.
// It returns that line, or the zero Mark if the cluster has every event of the log in other lines.
func checkTail(ctx context.Context, tail []*auditRecord, firstSeq uint64, search Search) (shared store.Mark, err error) {
	for _, r := range slices.Backward(tail) {
		sameLine, err := r.find(ctx, search)
		if sameLine {
			shared, _ = store.MarkOf([]byte(r.line))
		}
		if err != nil || sameLine || r.seq == firstSeq {
			return shared, err
		}
	}
	return shared, fmt.Errorf("the cluster may lack the records before %d", tail[0].seq)
}

type auditRecord struct {
	Time time.Time `json:"eventTime"`
	ID   string    `json:"eventID"`
	Name string    `json:"eventName"`
	line string
	seq  uint64
}

func (r *auditRecord) isStartOrStop() bool {
	return r.Name == audit.EventStartNode || r.Name == audit.EventStopNode
}

// readRecords returns up to count records after a sequence number: the last ones if toEnd is set, and
// otherwise the first.
func readRecords(dir string, after uint64, count int, toEnd bool) (records []*auditRecord, err error) {
	reader := store.NewReader(dir, after)
	defer reader.Close()
	for toEnd || len(records) < count {
		line, seq, err := reader.Next()
		if _, gap := errors.AsType[*store.GapError](err); gap {
			continue
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		records = append(records, &auditRecord{line: string(line), seq: seq})
		records = records[max(0, len(records)-count):]
	}
	for _, r := range records {
		if json.Unmarshal([]byte(r.line), r) != nil {
			return nil, fmt.Errorf("record %d is damaged", r.seq)
		}
	}
	return records, nil
}

// find returns an error unless the cluster has the record's event. A search returns one line for each event.
func (r *auditRecord) find(ctx context.Context, search Search) (sameLine bool, err error) {
	request := &admin.SearchAuditRequest{Since: new(r.Time.Unix()), Until: new(r.Time.Unix())}
	for {
		page, err := search(ctx, request)
		if err != nil {
			return false, fmt.Errorf("searching the cluster's audit log: %w", err)
		}
		for _, line := range page.Records {
			var found auditRecord
			if json.Unmarshal([]byte(line), &found) == nil && found.ID == r.ID {
				return line == r.line, nil
			}
		}
		if page.NextMarker == "" {
			return false, fmt.Errorf("%w %d of %s", errLacksRecord, r.seq, r.Time.Format(time.RFC3339))
		}
		request.Marker = &page.NextMarker
	}
}
