package inventory

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// Records gives access to the audit records of all nodes.
type Records struct {
	// Scan and Callers are like those of search.Index.
	Scan    func(context.Context, *search.Query, func(*search.Event)) (since int64, err error)
	Callers func(context.Context, search.CallerQuery, func(search.CallerRow)) (since int64, err error)
	// Missing lists the parts of logs that this node lacks in a period, given in Unix seconds.
	Missing func(view *fsm.View, from, to int64) []admin.MissingRecords
	// Beginning returns the time of the oldest record, in Unix seconds.
	Beginning func() int64
}

// FirstHour returns the start of since's hour, or of the first hour that LookupEvents still shows
// in full. Times are in Unix seconds.
func FirstHour(since, now int64) int64 {
	since = max(since, now-lookBack+hour-1)
	return since - since%hour
}

// Coverage says how much of a period a node has records for, as admin.GetKeyActivityResponse does.
type Coverage struct {
	Since               time.Time
	Incomplete, Expired bool
}

// Coverage examines a period, given in Unix seconds. Missing and Beginning may be nil.
func (records Records) Coverage(view *fsm.View, since, until int64) Coverage {
	begins := since
	isRestored := view.Meta().RestoreEpoch > 0 // its keys are older than its logs
	if isRestored && records.Beginning != nil {
		begins = max(begins, records.Beginning())
	}
	var missing []admin.MissingRecords
	if records.Missing != nil {
		missing = records.Missing(view, since, until)
	}
	hasGap := false
	for _, m := range missing {
		isStartOfLog := m.From == nil && m.To != nil
		if isStartOfLog {
			begins = max(begins, m.To.Unix())
		} else {
			hasGap = true
		}
	}
	incomplete := begins > since || len(missing) > 0
	return Coverage{Since: time.Unix(min(begins, until), 0).UTC(), Incomplete: incomplete, Expired: incomplete && !hasGap}
}
