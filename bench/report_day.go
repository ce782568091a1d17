package main

import (
	"errors"
	"fmt"
	"html"
	"math"
	"strings"
)

const (
	dayChartWidth, dayChartTop = 760, 64
	dayLabelWidth, dayRowPitch = 170, 22
	// A bar starts at the ratio 1, and has this length for each factor of two, up to dayDoublingsMax.
	dayDoubling, dayDoublingsMax = 34, 3
)

const dayChartStyle = `text { font: 13px system-ui, sans-serif; fill: #1a1a1a } .soft { fill: #666 } ` +
	`.less { fill: #2b7fd4 } .more { fill: #d55e00 } path { stroke: #666 }`

var errNoChart = errors.New("-chart needs -loads day, and two systems")

// dayChart draws the ratios of the second system to the first for each phase of the "day" load, as an SVG file.
func (t *report) dayChart() ([]byte, error) {
	var body strings.Builder
	height, systems := 0, systemsOf(t.Rows)
	for column, metric := range []string{dayCPU, dayMemory} {
		const panel = (dayChartWidth - dayLabelWidth) / 2
		center, y := dayLabelWidth+column*panel+panel/2, dayChartTop
		for _, r := range t.Rows {
			phase, ok := strings.CutPrefix(r.Section.Title, daySection)
			if !ok || r.Metric != metric || len(systems) < 2 {
				continue
			}
			if column == 0 {
				fmt.Fprintf(&body, `<text x="8" y="%d">%s</text>`, y+13, phase)
			}
			if all := roundRatios(r.Values[systems[1]], r.Values[systems[0]]); len(all) > 0 {
				body.WriteString(ratioBar(center, y, median(all)))
			}
			y += dayRowPitch
		}
		if height = y + 8; y == dayChartTop {
			return nil, errNoChart
		}
		title, _, _ := strings.Cut(metric, " of ")
		fmt.Fprintf(&body, `<text x="%d" y="%d" text-anchor="middle">%s</text><path d="M%[1]d %[4]dV%d"/>`+"\n",
			center, dayChartTop-10, title, dayChartTop-4, y)
	}
	title := html.EscapeString("Phases of a Kubernetes day: " + systems[1] + " relative to " + systems[0])
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="%s">`+
		`<style>%s</style><rect width="100%%" height="100%%" fill="#fff"/>`+"\n"+
		`<text x="8" y="20" style="font-weight:600">%[3]s</text>`+
		`<text class="soft" x="%[5]d" y="20" text-anchor="end">Lower is better. Logarithmic scale.</text>`+
		"\n%s</svg>\n",
		dayChartWidth, height, title, dayChartStyle, dayChartWidth-8, &body), nil
}

func ratioBar(center, y int, ratio float64) string {
	length := dayDoubling * min(math.Abs(math.Log2(ratio)), dayDoublingsMax)
	class, left, label, anchor := "more", float64(center), float64(center)+length+4, "start"
	if ratio <= 1 {
		class, left, label, anchor = "less", float64(center)-length, float64(center)-length-4, "end"
	}
	return fmt.Sprintf(`<rect class="%s" x="%.1f" y="%d" width="%.1f" height="14"/>`+
		`<text x="%.1f" y="%d" text-anchor="%s">%.2f</text>`+"\n", class, left, y+2, length, label, y+13, anchor, ratio)
}
