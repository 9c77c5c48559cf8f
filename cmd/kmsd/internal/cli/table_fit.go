package cli

import (
	"slices"
	"strings"
)

const (
	// gap is the space between columns.
	gap = 2
	// indent marks a line that continues a cell.
	indent = "  "
	// minWrapped is the narrowest column in which wrapped text is still readable.
	minWrapped = 20
)

// A table has rows of equal length, whose cells are escaped.
type table [][]string

// fit lays a table out. If it is too wide, it loses its empty columns, and then its text is wrapped. If that is
// not enough, each row becomes a list of labels and values.
func (t table) fit(limit int) string {
	if len(t) == 0 || len(t[0]) == 0 {
		return strings.Repeat("\n", len(t))
	}
	if t.hasHeader() && totalWidth(t.widths(textWidth)) > limit {
		t = t.withoutEmptyColumns()
	}
	widths := t.narrowed(limit)
	excess := totalWidth(widths) - limit
	if excess > 0 && t.hasHeader() {
		return t.stacked(limit)
	}
	last := len(widths) - 1
	widths[last] = max(minWrapped, widths[last]-excess)
	var text strings.Builder
	for _, row := range t {
		for _, cells := range wrapRow(row, widths) {
			text.WriteString(alignCells(cells, widths, limit))
		}
	}
	return text.String()
}

func (t table) hasHeader() bool {
	isValue := func(cell string) bool { return cell != strings.ToUpper(cell) || cell == strings.ToLower(cell) }
	return len(t) > 1 && !slices.ContainsFunc(t[0], isValue)
}

// widths returns the largest measure of a cell in each column.
func (t table) widths(measure func(string) int) []int {
	widths := make([]int, len(t[0]))
	for _, row := range t {
		for i, cell := range row {
			widths[i] = max(widths[i], measure(cell))
		}
	}
	return widths
}

func totalWidth(widths []int) int {
	total := -gap
	for _, width := range widths {
		total += width + gap
	}
	return total
}

// narrowed takes space from the widest columns that can be wrapped, until the table fits. Labels in the first
// column keep their width.
func (t table) narrowed(limit int) []int {
	widths := t.widths(textWidth)
	least := t.widths(wrappedWidth)
	if !t.hasHeader() {
		least[0] = widths[0]
	}
	for totalWidth(widths) > limit {
		widest := -1
		for i := range widths {
			if widths[i] > least[i] && (widest < 0 || widths[i] > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

func isBlank(cell string) bool { return cell == "" || cell == "-" }

func (t table) withoutEmptyColumns() table {
	kept := make(table, len(t))
	for column := range t[0] {
		hasValue := slices.ContainsFunc(t[1:], func(row []string) bool { return !isBlank(row[column]) })
		if column > 0 && !hasValue {
			continue
		}
		for i, row := range t {
			kept[i] = append(kept[i], row[column])
		}
	}
	return kept
}

// stacked gives each cell a line, after its header. A row whose first cell is empty belongs to the previous one.
func (t table) stacked(limit int) string {
	labelWidth := slices.Max(t[:1].widths(textWidth))
	widths := []int{labelWidth, max(minWrapped, limit-labelWidth-gap)}
	var text strings.Builder
	for i, row := range t[1:] {
		if i > 0 && row[0] != "" {
			text.WriteString("\n")
		}
		for column, cell := range row {
			if cell == "" {
				continue
			}
			for _, cells := range wrapRow([]string{t[0][column], cell}, widths) {
				text.WriteString(alignCells(cells, widths, limit))
			}
		}
	}
	return text.String()
}
