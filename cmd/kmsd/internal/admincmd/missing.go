package admincmd

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/wire/admin"
)

// ReportMissing prints a line, prefixed with label, for each range of missing records. A terminal gets the nodes'
// names, for which the client asks, and local times.
func ReportMissing(ctx context.Context, std *cli.Streams, client *adminclient.Client, w io.Writer, label string, missing []admin.MissingRecords) error {
	describe := describeMissing
	if std.OnTerminal() && len(missing) > 0 {
		describe = fetchNames(ctx, client).describeMissing
	}
	for _, m := range missing {
		if err := safetext.Fprintf(w, "%s: %s\n", label, describe(&m)); err != nil {
			return err
		}
	}
	return nil
}

func describeMissing(m *admin.MissingRecords) string {
	span := describeSpan(m, func(t time.Time) string { return t.Format(time.RFC3339) })
	switch {
	case m.Reason == admin.MissingBeforeBackup:
		return "requests and deleted keys" + span + ", when this cluster was created from a backup"
	case m.Reason == admin.MissingDamagedTotals:
		return "totals" + span + ", if their records have been deleted: this node's " + server.UsageFile + " was damaged. Compare with another node"
	case m.Records != 0:
		return formatNumber(m.Records) + " records of " + memberLabel(m.Name, m.NodeID) + span
	}
	return "records of " + memberLabel(m.Name, m.NodeID) + span
}

// describeMissing is the short form for a terminal. A node that is not a known member keeps its ID, because a member may have its name now.
func (names NodeNames) describeMissing(m *admin.MissingRecords) string {
	who := cmp.Or(names[m.NodeID], memberLabel(m.Name, m.NodeID))
	switch {
	case m.Reason != "":
		return describeMissing(m)
	case m.Records != 0:
		return plural.Counted(int(m.Records), "record") + " of " + who + describeSpan(m, shortTime)
	case m.From != nil && m.To == nil:
		return who + " since " + shortTime(*m.From)
	}
	return who + describeSpan(m, shortTime)
}

func describeSpan(m *admin.MissingRecords, format func(time.Time) string) (span string) {
	if m.From != nil {
		span += " from " + format(*m.From)
	}
	if m.To != nil {
		span += " until " + format(*m.To)
	}
	return span
}

// shortTime returns the local time, with the date unless that is today.
func shortTime(t time.Time) string {
	t = t.Local()
	if t.Format(time.DateOnly) == time.Now().Format(time.DateOnly) {
		return t.Format(time.TimeOnly)
	}
	return t.Format(time.DateTime)
}
