package report

import (
	"errors"
	"fmt"
	"html"
	"math"
	"strings"
)

const (
	dayChartWidth, dayChartTop = 900, 64
	dayLabelWidth, dayRowPitch = 170, 22
	// A bar starts at the ratio 1, and has this length for each factor of two, up to dayDoublingsMax.
	dayDoubling, dayDoublingsMax = 26, 3
)

// The names of the figures of the load "day".
const (
	DaySection = "day: "     // and the name of a phase
	WholeDay   = "whole day" // replaces that name in the total of all phases and a clean stop
	DayCPU     = "CPU of all members, ms"
	DayMemory  = "resident memory of all members, MiB"
	DayWritten = "written to disk, MB"
	// DayIdleWritten replaces DayWritten in a phase without writes. The chart omits the ratio of so few bytes.
	DayIdleWritten = "written to disk without client writes, MB"
)

var dayPanels = []struct{ title, metric string }{
	{"CPU", DayCPU}, {"resident memory", DayMemory}, {"bytes written to disk", DayWritten},
}

// DayPhases returns the phases of the load "day", in order.
func (t *Report) DayPhases() (phases []string) {
	for _, r := range t.Rows {
		phase, ok := strings.CutPrefix(r.Section.Title, DaySection)
		if ok {
			phases = appendNew(phases, phase)
		}
	}
	return phases
}

const dayChartStyle = `text { font: 13px system-ui, sans-serif; fill: #1a1a1a } .soft { fill: #666 } ` +
	`.less { fill: #2b7fd4 } .more { fill: #d55e00 } path { stroke: #666 }`

// DayChart draws the ratios of the second system to the first for each phase of the "day" load, as an SVG file.
func (t *Report) DayChart() ([]byte, error) {
	phases, systems := t.DayPhases(), systemsOf(t.Rows)
	if len(phases) == 0 || len(systems) < 2 {
		return nil, errors.New("the chart needs the load day, and two systems")
	}
	var body strings.Builder
	for i, phase := range phases {
		fmt.Fprintf(&body, `<text x="8" y="%d">%s</text>`+"\n", dayChartTop+i*dayRowPitch+13, phase)
	}
	bottom := dayChartTop + len(phases)*dayRowPitch
	width := (dayChartWidth - dayLabelWidth) / len(dayPanels)
	for column, panel := range dayPanels {
		center := dayLabelWidth + column*width + width/2
		for i, phase := range phases {
			at := Section{Title: DaySection + phase}
			ratios := Ratios(t.Values(at, panel.metric, systems[1]), t.Values(at, panel.metric, systems[0]))
			if len(ratios) > 0 {
				body.WriteString(ratioBar(center, dayChartTop+i*dayRowPitch, Median(ratios)))
			}
		}
		fmt.Fprintf(&body, `<text x="%d" y="%d" text-anchor="middle">%s</text><path d="M%[1]d %[4]dV%d"/>`+"\n",
			center, dayChartTop-10, panel.title, dayChartTop-4, bottom)
	}
	title := html.EscapeString("Phases of a Kubernetes day: " + systems[1] + " relative to " + systems[0])
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="%s">`+
		`<style>%s</style><rect width="100%%" height="100%%" fill="#fff"/>`+"\n"+
		`<text x="8" y="20" style="font-weight:600">%[3]s</text>`+
		`<text class="soft" x="%[5]d" y="20" text-anchor="end">Lower is better. Logarithmic scale.</text>`+
		"\n%s</svg>\n",
		dayChartWidth, bottom+8, title, dayChartStyle, dayChartWidth-8, &body), nil
}

func ratioBar(center, y int, ratio float64) string {
	length := dayDoubling * min(math.Abs(math.Log2(ratio)), dayDoublingsMax)
	class, anchor := "more", "start"
	left, label := float64(center), float64(center)+length+4
	if ratio <= 1 {
		class, anchor = "less", "end"
		left, label = float64(center)-length, float64(center)-length-4
	}
	return fmt.Sprintf(`<rect class="%s" x="%.1f" y="%d" width="%.1f" height="14"/>`+
		`<text x="%.1f" y="%d" text-anchor="%s">%.2f</text>`+"\n", class, left, y+2, length, label, y+13, anchor, ratio)
}
