package cli

import (
	"slices"
	"strings"
	"unicode"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// programs begin the commands that tables suggest.
var programs = []string{"kmsd", "aws", "sudo", "systemctl", "journalctl", "kubectl"}

// words splits a cell at its spaces. A command stays whole up to the end of its clause, so that it can be copied.
func words(cell string) (list []string) {
	inCommand := false
	for word := range strings.FieldsSeq(cell) {
		if inCommand {
			list[len(list)-1] += " " + word
		} else {
			list = append(list, word)
		}
		inQuotes := safetext.OpensQuote(list[len(list)-1])
		endsClause := !inQuotes && strings.TrimRight(word, ".,;)") != word
		inCommand = (inCommand && !endsClause) || slices.Contains(programs, strings.TrimPrefix(word, "("))
	}
	return list
}

// wrappedWidth returns the width of the narrowest column that a cell can be wrapped into.
func wrappedWidth(cell string) int {
	width := 0
	for _, line := range Wrap(cell, minWrapped) {
		width = max(width, textWidth(line))
	}
	return max(width, min(minWrapped, textWidth(cell)))
}

// Wrap breaks a cell at spaces. A line exceeds the width only if it cannot be broken.
func Wrap(cell string, width int) (lines []string) {
	if textWidth(cell) <= width {
		return []string{cell}
	}
	for i, word := range words(cell) {
		last := len(lines) - 1
		switch {
		case i == 0:
			lines = append(lines, word)
		case textWidth(lines[last]+" "+word) <= width:
			lines[last] += " " + word
		default:
			lines = append(lines, indent+word)
		}
	}
	return lines
}

// wrapRow returns the cells of each line of a row.
func wrapRow(row []string, widths []int) (lines [][]string) {
	for column, cell := range row {
		for i, part := range Wrap(cell, widths[column]) {
			if i == len(lines) {
				lines = append(lines, make([]string, len(row)))
			}
			lines[i][column] = part
		}
	}
	return lines
}

// FormatRow formats a row of a table whose later rows are not known yet. A long cell pushes the following ones
// to the right, or to another line.
func FormatRow(row []string, widths []int, limit int) string {
	return alignCells(escapeRow(row), widths, limit)
}

// CellWidth returns the number of columns that FormatRow needs for a cell.
func CellWidth(cell string) int { return textWidth(safetext.Cell(cell)) }

// alignCells puts each cell into its column. One that would cross the limit continues on an indented line.
func alignCells(cells []string, widths []int, limit int) string {
	var text, line string
	column := 0
	for i, cell := range cells {
		padding := column
		if line != "" {
			padding = max(gap, column-textWidth(line))
		}
		if text != "" { // the columns apply only to the first line
			padding = gap
		}
		longer := line + strings.Repeat(" ", padding) + cell
		switch {
		case cell == "":
		case i == 0 || textWidth(longer) <= limit:
			line = longer
		case line == "":
			line = indent + cell
		default:
			text += line + "\n"
			line = indent + cell
		}
		column += widths[i] + gap
	}
	return text + line + "\n"
}

// doubleWidth has the main blocks of characters that take two columns: East Asian scripts and emoji.
var doubleWidth = &unicode.RangeTable{
	R16: []unicode.Range16{{Lo: 0x2e80, Hi: 0xa4cf, Stride: 1}, {Lo: 0xac00, Hi: 0xd7a3, Stride: 1}, {Lo: 0xff01, Hi: 0xff60, Stride: 1}},
	R32: []unicode.Range32{{Lo: 0x1f300, Hi: 0x3fffd, Stride: 1}},
}

// textWidth returns the number of columns that a terminal needs for a text.
func textWidth(text string) (width int) {
	for _, r := range text {
		switch {
		case unicode.Is(unicode.Mn, r):
		case unicode.Is(doubleWidth, r):
			width += 2
		default:
			width++
		}
	}
	return width
}
