package cli

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// defaultWidth applies to a terminal that does not know its size.
const defaultWidth = 80

// terminalWidth returns 0 for a pipe or a file.
func terminalWidth(w io.Writer) int {
	f, ok := w.(interface{ Fd() uintptr })
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return cmp.Or(width, defaultWidth)
}

// Width returns the number of columns of standard output, or 0 if that is no terminal.
func (s *Streams) Width() int { return terminalWidth(s.Raw) }

// OnTerminal reports whether standard output is for a person. Any other output must stay as scripts know it.
func (s *Streams) OnTerminal() bool { return s.Width() > 0 }

// ErrOnTerminal is OnTerminal for standard error.
func (s *Streams) ErrOnTerminal() bool { return terminalWidth(s.RawErr) > 0 }

// Table prints rows in aligned columns. On a terminal it fits them to the width, without shortening any cell.
// An empty row begins a new table, and a first row in capitals is a header.
func (s *Streams) Table(rows ...[]string) error { return printTable(s.Out, s.Width(), rows) }

// ErrTable is Table for standard error.
func (s *Streams) ErrTable(rows ...[]string) error {
	return printTable(s.Err, terminalWidth(s.RawErr), rows)
}

// SortByName sorts the rows below a header by one column, on a terminal.
func (s *Streams) SortByName(rows [][]string, column int) {
	if s.OnTerminal() {
		slices.SortStableFunc(rows[1:], func(a, b []string) int { return strings.Compare(a[column], b[column]) })
	}
}

func printTable(w io.Writer, width int, rows [][]string) error {
	if width == 0 {
		return safetext.Table(w, rows...)
	}
	var text strings.Builder
	var t table
	for _, row := range rows {
		if len(t) > 0 && len(row) != len(t[0]) {
			text.WriteString(t.fit(width))
			t = nil
		}
		t = append(t, escapeRow(row))
	}
	text.WriteString(t.fit(width))
	_, err := io.WriteString(w, text.String())
	return err
}

// escapeRow keeps the indentation of a row, as safetext.Table does.
func escapeRow(row []string) (cells []string) {
	for i, text := range row {
		prefix := ""
		if i == 0 && strings.HasPrefix(text, indent) {
			prefix = indent
		}
		cells = append(cells, prefix+safetext.Cell(text[len(prefix):]))
	}
	return cells
}
