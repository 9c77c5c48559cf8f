package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// figures holds the measurements for one state, in the units of columns.
type figures struct {
	keys                                                         int
	heap, resident, start, snapshot, encrypt, list, join, effort float64
}

// A column describes one figure, both in the table and as a curve.
type column struct {
	name, format string
	of           func(figures) float64
}

var columns = []column{
	{"state in memory", "%.0f MB", func(f figures) float64 { return f.heap }},
	{"resident, at most", "%.0f MB", func(f figures) float64 { return f.resident }},
	{"start to first answer", "%.1f s", func(f figures) float64 { return f.start }},
	{"CPU time of the start", "%.1f s", func(f figures) float64 { return f.effort }},
	{"a snapshot is written", "%.2f s", func(f figures) float64 { return f.snapshot }},
	{"a fourth node joins", "%.1f s", func(f figures) float64 { return f.join }},
	{"Encrypt, against 100 keys", "%.2f", func(f figures) float64 { return f.encrypt }},
	{"ListKeys, p50", "%.1f ms", func(f figures) float64 { return f.list }},
}

// tableHead and tableRow return Markdown.
func tableHead() string {
	var head strings.Builder
	head.WriteString("| keys |")
	for _, c := range columns {
		head.WriteString(" " + c.name + " |")
	}
	return head.String() + "\n|" + strings.Repeat("---|", 1+len(columns))
}

func (f figures) tableRow() string {
	var row strings.Builder
	fmt.Fprintf(&row, "| %d |", f.keys)
	for _, c := range columns {
		fmt.Fprintf(&row, " "+c.format+" |", c.of(f))
	}
	return row.String()
}

// The size of one plot in pixels, and the number of plots in a row.
const curveWidth, curveHeight, curvesInRow = 230, 190, 4

// curves plots each column against the number of keys, as SVG.
func curves(all []figures) []byte {
	out := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="11" text-anchor="middle">
<rect width="100%%" height="100%%" fill="white"/>
`, curvesInRow*curveWidth, (len(columns)+curvesInRow-1)/curvesInRow*curveHeight)
	for i, c := range columns {
		out = fmt.Appendf(out, "<g transform=\"translate(%d %d)\">\n%s</g>\n", i%curvesInRow*curveWidth, i/curvesInRow*curveHeight, c.curve(all))
	}
	return append(out, "</svg>\n"...)
}

// curve plots one column. All plots share a logarithmic scale, so that their slopes are comparable.
func (c column) curve(all []figures) []byte {
	const margin, bottom, tenfold = 35, curveHeight - 40, 33 // pixels
	var heights []float64
	for _, f := range all {
		heights = append(heights, tenfold*math.Log10(c.of(f)))
	}
	out := fmt.Appendf(nil, "<text x=\"%d\" y=\"20\" font-weight=\"bold\">%s</text>\n", curveWidth/2, c.name)
	var points strings.Builder
	for i, f := range all {
		x, y := margin+i*(curveWidth-2*margin)/max(1, len(all)-1), bottom-int(heights[i]-slices.Min(heights))
		fmt.Fprintf(&points, " %d,%d", x, y)
		out = fmt.Appendf(out, `<circle cx="%d" cy="%d" r="3" fill="steelblue"/><text x="%d" y="%d">`+c.format+`</text>`, x, y, x-8, y-9, c.of(f))
		out = fmt.Appendf(out, "<text x=\"%d\" y=\"%d\" fill=\"gray\">%d</text>\n", x, bottom+22, f.keys)
	}
	return fmt.Appendf(out, "<polyline points=%q fill=\"none\" stroke=\"steelblue\"/>\n", strings.TrimSpace(points.String()))
}
