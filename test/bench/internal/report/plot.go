package report

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"image"
	"math"
	"slices"
	"strings"
)

// The size of a plot, and its margins for labels.
const (
	chartWidth, chartHeight = 560, 320
	chartLeft, chartRight   = 84, 40
	chartTop, chartBottom   = 36, 52
)

// PlotArea is where the points of a plot lie.
var PlotArea = image.Rect(chartLeft, chartTop, chartWidth-chartRight, chartHeight-chartBottom)

// pointsMax is how many values of X get a label each.
const pointsMax = 12

// axis maps values to positions. It is logarithmic if they span more than logarithmicSpan, and else starts at zero.
type axis struct {
	low, high float64
	from, to  float64
}

const logarithmicSpan = 30

func newAxis(values []float64, from, to float64) axis {
	a := axis{slices.Min(values), slices.Max(values), from, to}
	if a.high <= logarithmicSpan*a.low {
		a.low = 0
	}
	return a
}

func (a axis) position(v float64) float64 {
	if a.low > 0 {
		return a.from + (a.to-a.from)*math.Log(v/a.low)/math.Log(a.high/a.low)
	}
	return a.from + (a.to-a.from)*v/cmp.Or(a.high, 1)
}

// ticks returns round values on the axis.
func (a axis) ticks() (all []float64) {
	if a.low > 0 {
		for v := math.Pow(10, math.Ceil(math.Log10(a.low))); v <= a.high; v *= 10 {
			all = append(all, v)
		}
		return all
	}
	step := math.Pow(10, math.Floor(math.Log10(cmp.Or(a.high, 1))))
	if a.high < 3*step {
		step /= 2
	}
	for n := 0.0; n*step <= a.high; n++ {
		all = append(all, n*step)
	}
	return all
}

// writeChart plots one metric over X: a line through each system's medians, and the range of its rounds.
func writeChart(b *bytes.Buffer, rows []*Row, systems []string) {
	slices.SortFunc(rows, func(a, b *Row) int { return cmp.Compare(a.Section.X, b.Section.X) })
	var xs, ys []float64
	for _, r := range rows {
		xs = append(xs, r.Section.X)
		for _, values := range r.Values {
			ys = append(ys, values...)
		}
	}
	x := newAxis(xs, float64(PlotArea.Min.X), float64(PlotArea.Max.X))
	y := newAxis(ys, float64(PlotArea.Max.Y), float64(PlotArea.Min.Y))
	if len(xs) > pointsMax {
		x.low = 0
		xs = x.ticks()
	}
	fmt.Fprintf(b, `<svg viewBox="0 0 %d %d" role="img" aria-label="%s"><text class="title" x="4" y="18">%[3]s</text>`+
		`<text x="%d" y="%d" text-anchor="middle">%s</text>`+"\n", chartWidth, chartHeight,
		html.EscapeString(rows[0].Metric), chartWidth/2, chartHeight-8, html.EscapeString(rows[0].Section.Unit))
	for _, v := range y.ticks() {
		fmt.Fprintf(b, `<path class="rule" d="M%d %.1fH%d"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`+"\n",
			chartLeft, y.position(v), chartWidth-chartRight, chartLeft-8, y.position(v)+4, Number(v))
	}
	for _, v := range xs {
		fmt.Fprintf(b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n",
			x.position(v), chartHeight-chartBottom+18, Number(v))
	}
	for i, system := range systems {
		fmt.Fprintf(b, `<g class="s%d">`, i%colors)
		writeLine(b, rows, system, x, y)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
}

func writeLine(b *bytes.Buffer, rows []*Row, system string, x, y axis) {
	var line []string
	for _, r := range rows {
		values := r.Values[system]
		if len(values) == 0 {
			continue
		}
		left, top := x.position(r.Section.X), y.position(Median(values))
		line = append(line, fmt.Sprintf("%.1f %.1f", left, top))
		fmt.Fprintf(b, `<path d="M%.1f %.1fV%.1f"/><circle cx="%.1[1]f" cy="%.1[4]f" r="3"><title>%s</title></circle>`,
			left, y.position(slices.Min(values)), y.position(slices.Max(values)), top,
			html.EscapeString(fmt.Sprintf("%s, %s: %s", system, r.Section, medianText(values))))
	}
	if len(line) > 1 {
		fmt.Fprintf(b, `<path d="M%s"/>`, strings.Join(line, "L"))
	}
}
