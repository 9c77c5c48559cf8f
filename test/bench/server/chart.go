package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A bar shows how many times better kmsd is in one row.
type bar struct {
	title  string
	ratios sample
}

// The chart's layout, in pixels.
const (
	chartWidth           = 860
	barsLeft, barsTop    = 330, 40
	barsWidth            = 470
	barHeight, rowHeight = 16, 24
)

// chart draws each median as a bar and its range as a line, on a linear scale that starts at zero.
// The SVG's opaque background keeps it readable on a dark page.
func chart(title string, bars []bar, caption string) []byte {
	highest := 1.0
	for _, b := range bars {
		highest = max(highest, slices.Max(b.ratios))
	}
	x := func(ratio float64) int { return barsLeft + int(math.Round(barsWidth*ratio/highest)) }
	bottom := barsTop + len(bars)*rowHeight
	var out strings.Builder
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" `+
		`font-size="12" text-anchor="middle">`+"\n", chartWidth, bottom+50)
	out.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	out.WriteString(svgText(chartWidth/2, 22, `font-weight="bold"`, title))
	for i, b := range bars {
		out.WriteString(b.draw(x, barsTop+i*rowHeight+rowHeight/2))
	}
	fmt.Fprintf(&out, `<path d="M%d %dV%d" stroke="black" stroke-dasharray="3"/>`+"\n", x(1), barsTop, bottom)
	out.WriteString(svgText(x(1), bottom+14, `fill="dimgray"`, "equal"))
	out.WriteString(svgText(chartWidth/2, bottom+38, `fill="dimgray"`, caption))
	return []byte(out.String() + "</svg>\n")
}

// draw returns the bar whose middle is at y. x gives the position of a ratio.
func (b bar) draw(x func(float64) int, y int) string {
	median := b.ratios.median()
	left, right := x(slices.Min(b.ratios)), x(slices.Max(b.ratios))
	out := svgText(barsLeft-8, y+4, `text-anchor="end"`, b.title)
	out += fmt.Sprintf(`<path d="M%d %dH%d" stroke="steelblue" stroke-width="%d"/>`+"\n", x(0), y, x(median), barHeight)
	out += fmt.Sprintf(`<path d="M%d %dH%d" stroke="black"/>`+"\n", left, y, right)
	return out + svgText(max(right, x(1))+6, y+4, `text-anchor="start"`, fmt.Sprintf("%.1f×", median))
}

func svgText(x, y int, attributes, text string) string {
	return fmt.Sprintf("<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, attributes, html.EscapeString(text))
}

// withCommas rounds to a whole number and separates its thousands.
func withCommas(value float64) string {
	digits := strconv.Itoa(int(math.Round(value)))
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
