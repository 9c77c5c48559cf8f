package auditcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/service/auditquery"
)

// RecordPrinter prints audit records, as a table or as JSON lines.
type RecordPrinter struct {
	Out   io.Writer
	Table bool
	// width is that of the terminal, or 0 for no limit.
	width int
	// Aliases has the names under which the table shows key ARNs.
	Aliases map[string]string
	// warn, if set, sees each record first.
	warn func(*search.Event)
	// zone is the time zone that the last header has named. It is empty before the first.
	zone string
	// pending are the rows that flush has yet to print, and widths are those of the columns so far.
	pending []row
	widths  [5]int
	// layout is chosen for the first rows. If it omits dates, date is the one that applies to the next row.
	layout layout
	date   string
	// account is that of the first row. Rows name theirs only once namesAccounts says that there are several.
	account       string
	namesAccounts bool
	// hidesLookups leaves lookups out of the table, and hidden counts them.
	hidesLookups bool
	hidden       int
}

// newRecordPrinter returns a printer that gives pipes and files the exact bytes of the records.
func newRecordPrinter(std *cli.Streams, asJSON bool) *RecordPrinter {
	if !std.OnTerminal() {
		return &RecordPrinter{Out: std.Raw}
	}
	return &RecordPrinter{Out: std.Out, Table: !asJSON, width: std.Width()}
}

// measuredRows is how many rows are enough to choose the columns' widths.
const measuredRows = 100

// Page prints one page of records. If hidden lookups have left few rows, these wait for the next page or for flush.
func (p *RecordPrinter) Page(records []string) error {
	var e search.Event
	accounts := map[string]bool{}
	for _, record := range records {
		if p.Table && e.Parse([]byte(record)) == nil {
			accounts[string(e.Account)] = true
		}
	}
	p.namesAccounts = p.namesAccounts || len(accounts) > 1
	hiddenBefore := p.hidden
	for _, record := range records {
		if e.Parse([]byte(record)) != nil {
			continue
		}
		if err := p.event(&e); err != nil {
			return err
		}
	}
	if p.hidden > hiddenBefore && len(p.pending) < measuredRows {
		return nil
	}
	return p.flush()
}

// upTo cuts off the records that would be shown after the first n.
func (p *RecordPrinter) upTo(n int, records []string) []string {
	if len(records) <= n {
		return records
	}
	var e search.Event
	for i, record := range records {
		if e.Parse([]byte(record)) == nil && p.hides(&e) {
			continue
		}
		if n == 0 {
			return records[:i]
		}
		n--
	}
	return records
}

func (p *RecordPrinter) hides(e *search.Event) bool {
	return p.Table && p.hidesLookups && auditquery.IsLookup(e)
}

// event prints a record as JSON, or adds it to the pending rows.
func (p *RecordPrinter) event(e *search.Event) error {
	if p.warn != nil {
		p.warn(e)
	}
	if !p.Table {
		_, err := fmt.Fprintf(p.Out, "%s\n", e.Line)
		return err
	}
	if p.hides(e) {
		p.hidden++
		return nil
	}
	if p.zone == "" && len(p.pending) == 0 {
		p.account = string(e.Account)
	}
	p.namesAccounts = p.namesAccounts || string(e.Account) != p.account
	p.pending = append(p.pending, p.rowOf(e))
	return nil
}

func (p *RecordPrinter) rowOf(e *search.Event) row {
	r := row{time: time.Unix(e.Time, 0), operation: string(e.Name), answer: "ok"}
	if e.Outcome() != search.OutcomeSucceeded {
		r.answer = cmp.Or(string(e.ErrorCode), "failed")
	}
	r.who = callerName(&e.Caller, e.Caller.Name(true))
	r.shortWho = callerName(&e.Caller, e.Caller.Name(false))
	if p.width > 0 && r.who != "" && r.who == string(e.Caller.UID) {
		r.who = "local user " + r.who
		r.shortWho = r.who
	}
	if resources := e.ResourceRefs(); len(resources) > 0 {
		name := string(resources[0].Name)
		value := string(resources[0].ValueName())
		r.on = cmp.Or(p.Aliases[name], value, name[strings.LastIndexByte(name, ':')+1:])
		r.shortOn = cmp.Or(value, cli.KeyName(r.on))
	}
	if p.namesAccounts {
		r.on = strings.TrimSpace(r.on + " in " + string(e.Account))
		r.shortOn = strings.TrimSpace(r.shortOn + " in " + string(e.Account))
	}
	return r
}

// pipedWidths are the columns that scripts know.
var pipedWidths = [5]int{19, 28, 24, 14, 0}

// flush prints the pending rows. On a terminal, later rows can widen a column, but never narrow it.
func (p *RecordPrinter) flush() error {
	rows := p.pending
	p.pending = nil
	if len(rows) == 0 {
		return nil
	}
	widths, limit := pipedWidths, math.MaxInt
	if p.width > 0 {
		p.measure(rows)
		widths, limit = p.widths, p.width
	}
	var text strings.Builder
	for _, r := range rows {
		if r.zone() != p.zone { // also where summer time begins or ends
			p.zone = r.zone()
			text.WriteString(cli.FormatRow(p.layout.headerIn(p.zone), widths[:], limit))
		}
		if p.layout.omitsDates && r.date() != p.date {
			p.date = r.date()
			text.WriteString(p.date + "\n")
		}
		text.WriteString(cli.FormatRow(p.layout.cells(r), widths[:], limit))
	}
	_, err := io.WriteString(p.Out, text.String())
	return err
}

// measure chooses the layout if these are the first rows, and widens the columns for them.
func (p *RecordPrinter) measure(rows []row) {
	if p.zone == "" {
		p.date = time.Now().Format(time.DateOnly)
		p.layout = chooseLayout(rows, p.date, p.width)
	}
	p.widths = p.layout.fit(p.widths, rows, p.width)
}

// callerName returns a short, readable name for a caller, given that of its identity.
func callerName(c *search.Caller, name string) string {
	if string(c.Type) == "AWSAccount" {
		name = string(c.Account)
	}
	service := string(c.InvokedBy)
	if service == "AWS Internal" { // as CloudTrail names the service's own work, such as rotations
		service = "kmsd"
	}
	if name != "" && service != "" {
		return name + " via " + cmp.Or(serviceTitles[service], service)
	}
	return cmp.Or(name, service, string(c.Account), string(c.UID))
}

var serviceTitles = map[string]string{search.SourceSecrets: "Secrets Manager", search.SourceParameters: "Parameter Store"}
