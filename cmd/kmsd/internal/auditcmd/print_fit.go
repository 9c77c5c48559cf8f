package auditcmd

import (
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

var header = []string{"TIME", "WHO", "OPERATION", "ANSWER", "ON"}

// A row is a record in the table.
type row struct {
	time                       time.Time
	who, operation, answer, on string
	// shortWho lacks the name of a user's session, and shortOn the prefix of an alias.
	shortWho, shortOn string
}

func (r row) date() string { return r.time.Format(time.DateOnly) }

func (r row) zone() string { return r.time.Format("MST") }

// A layout says what the rows leave out in order to fit a terminal.
type layout struct {
	// omitsDates puts each date on a line before its rows, unless the table begins with today's.
	omitsDates    bool
	shortensNames bool
}

// headerIn returns the header for times in a zone. It is no wider than such a time.
func (l layout) headerIn(zone string) []string {
	title := "TIME (" + zone + ")"
	if l.omitsDates {
		title = zone
	}
	return slices.Concat([]string{title}, header[1:])
}

func (l layout) cells(r row) []string {
	format := time.DateTime
	if l.omitsDates {
		format = time.TimeOnly
	}
	if l.shortensNames {
		return []string{r.time.Format(format), r.shortWho, r.operation, r.answer, r.shortOn}
	}
	return []string{r.time.Format(format), r.who, r.operation, r.answer, r.on}
}

// chooseLayout returns the fullest layout in which each row fits on a line, or else the narrowest.
func chooseLayout(rows []row, today string, limit int) layout {
	allToday := !slices.ContainsFunc(rows, func(r row) bool { return r.date() != today })
	for _, l := range []layout{{}, {omitsDates: allToday}, {omitsDates: allToday, shortensNames: true}} {
		widths := l.widen([5]int{}, rows)
		isTooWide := func(r row) bool { return !isOneLine(cli.FormatRow(l.cells(r), widths[:], limit)) }
		headerFits := isOneLine(cli.FormatRow(header, widths[:], limit))
		if headerFits && !slices.ContainsFunc(rows, isTooWide) {
			return l
		}
	}
	return layout{omitsDates: true, shortensNames: true}
}

// maxColumn keeps one long name from widening every row.
const maxColumn = 40

// widen returns the widths that the columns need for the header and for more rows.
func (l layout) widen(widths [5]int, rows []row) [5]int {
	for _, r := range rows {
		for i, cell := range l.cells(r) {
			widths[i] = max(widths[i], len(header[i]))
			if width := cli.CellWidth(cell); width <= maxColumn {
				widths[i] = max(widths[i], width)
			}
		}
	}
	return widths
}

func isOneLine(text string) bool { return strings.Count(text, "\n") == 1 }
