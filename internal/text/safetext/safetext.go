// Package safetext escapes untrusted text so that terminals and spreadsheets display it without
// interpreting it, and removes credentials from messages.
//
// Trust: an attacker who controls the text cannot move the cursor, reorder or hide the surrounding
// text, add a line or column to a table, or put a formula in a spreadsheet. The text can still
// mislead by its content and by lookalike letters.
package safetext

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"
)

// Line returns text as a part of one line. Everything but visible characters and the ASCII space
// is replaced by its escape in Go's syntax: control characters (\n, \x1b), format characters such
// as bidirectional overrides (\u202e), other spaces and separators, and bytes that are not UTF-8.
func Line(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		if isInvalid(r, size) || !unicode.IsPrint(r) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		text = text[size:]
	}
	return b.String()
}

// Shorten replaces the middle of a long text with an ellipsis. It keeps that many characters at each end.
func Shorten(text string, kept int) string {
	if letters := []rune(text); len(letters) > 2*kept {
		return string(letters[:kept]) + "…" + string(letters[len(letters)-kept:])
	}
	return text
}

func isInvalid(r rune, size int) bool { return r == utf8.RuneError && size == 1 }

// Fprintf is fmt.Fprintf for a trusted format and untrusted arguments: strings, errors and
// Stringers pass through Line, so only the format can begin a line.
func Fprintf(w io.Writer, format string, args ...any) error {
	safe := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case string, error, fmt.Stringer:
			arg = Line(fmt.Sprint(arg))
		}
		safe[i] = arg
	}
	_, err := fmt.Fprintf(w, format, safe...)
	return err
}

// Table writes rows in aligned columns. Each cell passes through Line. Two spaces separate
// columns, so a cell cannot show them, except as the indentation of a row.
func Table(w io.Writer, rows ...[]string) error {
	aligned := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, text := range row {
			indent := ""
			if i == 0 && strings.HasPrefix(text, "  ") {
				indent, text = "  ", text[2:]
			}
			cells[i] = indent + Cell(text)
		}
		if _, err := io.WriteString(aligned, strings.Join(cells, "\t")+"\n"); err != nil {
			return err
		}
	}
	return aligned.Flush()
}

// Cell is Line for a column of a table: it leaves no two spaces in a row.
func Cell(text string) string { return strings.ReplaceAll(Line(text), "  ", ` \x20`) }
