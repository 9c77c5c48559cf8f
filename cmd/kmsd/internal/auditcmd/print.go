package auditcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/handlers/auditquery"
	"github.com/kmsd/kmsd/trail"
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
	warn      func(*trail.Event)
	hasHeader bool
	// pending are the rows that flush has yet to print, and widths are those of the columns so far.
	pending [][]string
	widths  [5]int
	// omittedDate is today's date if the table has no room for it.
	omittedDate string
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
	var e trail.Event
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
	var e trail.Event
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

func (p *RecordPrinter) hides(e *trail.Event) bool {
	return p.Table && p.hidesLookups && auditquery.IsLookup(e)
}

// event prints a record as JSON, or adds it to the pending rows.
func (p *RecordPrinter) event(e *trail.Event) error {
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
	if !p.hasHeader {
		p.hasHeader = true
		p.account = string(e.Account)
		p.pending = append(p.pending, []string{"TIME", "WHO", "OPERATION", "ANSWER", "ON"})
	}
	answer := "ok"
	if e.Outcome() != trail.OutcomeSucceeded {
		answer = cmp.Or(string(e.ErrorCode), "failed")
	}
	on := ""
	if resources := e.ResourceRefs(); len(resources) > 0 {
		name := string(resources[0].Name)
		on = cmp.Or(p.Aliases[name], string(resources[0].ValueName()), name[strings.LastIndexByte(name, ':')+1:])
	}
	p.namesAccounts = p.namesAccounts || string(e.Account) != p.account
	if p.namesAccounts {
		on = strings.TrimSpace(on + " in " + string(e.Account))
	}
	who := callerName(&e.Caller)
	if p.width > 0 && who != "" && who == string(e.Caller.UID) {
		who = "local user " + who
	}
	p.pending = append(p.pending, []string{time.Unix(e.Time, 0).Format(time.DateTime), who, string(e.Name), answer, on})
	return nil
}

// maxColumn keeps one long name from widening every row.
const maxColumn = 40

// widen returns the widths that the columns need for more rows.
func widen(widths [5]int, rows [][]string) [5]int {
	for _, row := range rows {
		for i, cell := range row {
			if width := cli.CellWidth(cell); width <= maxColumn {
				widths[i] = max(widths[i], width)
			}
		}
	}
	return widths
}

// dateToOmit returns today's date if the first rows are all from today and too wide with it, and otherwise "".
func dateToOmit(rows [][]string, limit int) string {
	today := time.Now().Format(time.DateOnly + " ")
	widths := widen([5]int{}, rows)
	isOlder := func(row []string) bool { return !strings.HasPrefix(row[0], today) }
	isTooWide := func(row []string) bool { return strings.Count(cli.FormatRow(row, widths[:], limit), "\n") > 1 }
	if slices.ContainsFunc(rows[1:], isOlder) || !slices.ContainsFunc(rows, isTooWide) {
		return ""
	}
	return today
}

// pipedWidths are the columns that scripts know.
var pipedWidths = [5]int{19, 28, 24, 14, 0}

// flush prints the pending rows. On a terminal, each column is as wide as its widest cell so far.
func (p *RecordPrinter) flush() error {
	rows := p.pending
	p.pending = nil
	widths, limit := pipedWidths, math.MaxInt
	if p.width > 0 {
		p.measure(rows)
		widths, limit = p.widths, p.width
	}
	for _, row := range rows {
		if _, err := io.WriteString(p.Out, cli.FormatRow(row, widths[:], limit)); err != nil {
			return err
		}
	}
	return nil
}

// measure fits rows to the terminal: it widens the columns, and removes today's date if the first rows needed the room.
func (p *RecordPrinter) measure(rows [][]string) {
	if len(rows) > 0 && p.widths[0] == 0 {
		p.omittedDate = dateToOmit(rows, p.width)
	}
	for _, row := range rows {
		row[0] = strings.TrimPrefix(row[0], p.omittedDate)
	}
	p.widths = widen(p.widths, rows)
}

// callerName returns a short, readable name for a caller.
func callerName(c *trail.Caller) string {
	name := identityName(c)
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

var serviceTitles = map[string]string{trail.SourceSecrets: "Secrets Manager", trail.SourceParameters: "Parameter Store"}
