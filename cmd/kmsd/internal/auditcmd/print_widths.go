package auditcmd

import (
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// These are the columns that can be narrower than their widest cell. Such a cell moves the rest of its own row.
const (
	whoColumn = iota + 1
	operationColumn
	answerColumn
)

// cellWidths has the width of each cell of each row.
type cellWidths [][5]int

// fit is widen for a terminal: a column stays narrower than a long cell if that keeps other rows on one line.
func (l layout) fit(current [5]int, rows []row, limit int) [5]int {
	cells := make(cellWidths, len(rows))
	for i, r := range rows {
		for column, cell := range l.cells(r) {
			cells[i][column] = cli.CellWidth(cell)
		}
	}
	widest := l.widen(current, rows)
	choices := func(column int) []int {
		return cells.between(column, max(current[column], len(header[column])), widest[column])
	}
	operations, answers := choices(operationColumn), choices(answerColumn)
	best, lowest := widest, cells.disorder(widest, limit)
	for _, who := range choices(whoColumn) {
		for _, operation := range operations {
			for _, answer := range answers {
				widths := widest
				widths[whoColumn], widths[operationColumn], widths[answerColumn] = who, operation, answer
				if disorder := cells.disorder(widths, limit); disorder < lowest {
					best, lowest = widths, disorder
				}
			}
		}
	}
	return best
}

// between returns the widths of a column's cells, each brought within two bounds, the widest first.
func (c cellWidths) between(column, least, most int) (widths []int) {
	for _, row := range c {
		widths = append(widths, min(most, max(least, row[column])))
	}
	slices.Sort(widths)
	slices.Reverse(widths)
	return slices.Compact(widths)
}

// disorder rates how cli.FormatRow would print the rows. A row on two lines is worst. A resource that has moved
// only for an error code counts least, so that even many errors do not break the line of another row.
func (c cellWidths) disorder(widths [5]int, limit int) (sum int) {
	const gap = 2
	for _, row := range c {
		start, end, firstMoved := 0, -gap, 0
		for column, width := range row {
			if width > 0 && end+gap > start && firstMoved == 0 {
				firstMoved = column
			}
			if width > 0 {
				end = max(start, end+gap) + width
			}
			start += widths[column] + gap
		}
		switch {
		case end > limit:
			sum += 3 * len(c)
		case firstMoved > answerColumn:
			sum++
		case firstMoved > 0:
			sum += len(c)
		}
	}
	return sum
}
