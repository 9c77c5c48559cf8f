package main

import (
	"fmt"
	"html"
	"math"
	"strconv"
)

// A panel is one bar chart.
type panel struct {
	title, hint string
	of          quantity
	label       func(float64) string
}

var panels = []panel{
	{"Encryptions per second", "more is better", rate, withCommas},
	{"CPU time per encryption", "less is better", cpuPerCall, func(v float64) string { return withCommas(v) + " µs" }},
	{"p99 latency", "less is better", p99Millis, func(v float64) string { return fmt.Sprintf("%.1f ms", v) }},
	{"Resident memory", "less is better", residentMiB, func(v float64) string { return withCommas(v) + " MiB" }},
}

// The size of a panel and of its bars, in pixels.
const (
	panelWidth, panelHeight = 230, 215
	barWidth, barHeight     = 60, 120
	barBottom               = 185
)

var barColors = []string{"steelblue", "darkgray"}

// chart draws the rows' medians as SVG. Its opaque background keeps it readable on a dark page.
func chart(rows []row, caption string) []byte {
	width := len(panels) * panelWidth
	out := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" `+
		`font-size="12" text-anchor="middle">`+"\n", width, panelHeight+25)
	out = append(out, `<rect width="100%" height="100%" fill="white"/>`+"\n"...)
	for i, p := range panels {
		out = fmt.Appendf(out, "<g transform=\"translate(%d 0)\">\n%s</g>\n", i*panelWidth, p.draw(rows))
	}
	return append(out, svgText(width/2, panelHeight+13, `fill="dimgray"`, caption)+"</svg>\n"...)
}

// draw returns a bar for each row, on a linear scale that starts at zero.
func (p panel) draw(rows []row) string {
	var highest float64
	for _, r := range rows {
		highest = max(highest, r.median(p.of))
	}
	out := svgText(panelWidth/2, 20, `font-weight="bold"`, p.title) + svgText(panelWidth/2, 36, `fill="dimgray"`, p.hint)
	for i, r := range rows {
		value := r.median(p.of)
		x, height := (i+1)*panelWidth/(len(rows)+1), int(math.Round(barHeight*value/highest))
		out += fmt.Sprintf(`<rect x="%d" y="%d" width="%d" height="%d" fill=%q/>`+"\n",
			x-barWidth/2, barBottom-height, barWidth, height, barColors[i%len(barColors)])
		out += svgText(x, barBottom-height-6, `fill="black"`, p.label(value)) + svgText(x, barBottom+16, `fill="black"`, r.name)
	}
	return out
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
