package report

import (
	"bytes"
	"fmt"
	"html"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	stallChartWidth, stallChartHeight = 760, 340
	stallChartLeft, stallPanelGap     = 64, 20
	stallPlotTop, stallPlotBottom     = 76, 270
)

// The names of the figures that StallChart draws.
const (
	StallOverTime = "stall over time" // its X is the seconds since the start of the first margin
	StallP99      = "p99 at the stalled member, ms"
	StallOtherP99 = "p99 at the others, ms"

	StallPuts, StallFailed = "puts", "failed puts"
	StallLeases, StallLost = "leases", "lost leases"
)

// StallTotals is the section of the counts.
var StallTotals = Section{Title: "stall: all members"}

const (
	// StallSettle is the time from the start of a stall until service must be normal again.
	StallSettle = 3 * time.Second
	// StallTimeout is the timeout of a put, as in etcdctl.
	StallTimeout = 5 * time.Second
)

// Stall is the length of a stall, and of the measurements before and after it.
type Stall struct{ Length, Margin time.Duration }

const stallChartStyle = `text { font: 13px system-ui, sans-serif; fill: #1a1a1a } .soft { fill: #666 } ` +
	`.bold { font-weight: 600 } path { fill: none; stroke-width: 2; stroke-linejoin: round } ` +
	`.rule { stroke: #ddd; stroke-width: 1 } .stalled { stroke: #d55e00 } .others { stroke: #2b7fd4 }`

// StallChart draws the median of the rounds over time as an SVG file, with a panel for each system.
func (t *Report) StallChart(stall Stall) []byte {
	systems := systemsOf(t.Rows)
	const title = "p99 latency of puts while the leader's disk stalls"
	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="%s">`+
		`<style>%s</style><rect width="100%%" height="100%%" fill="#fff"/>`+"\n",
		stallChartWidth, stallChartHeight, title, stallChartStyle)
	writeLabel(&svg, "bold", "start", 8, 20, title)
	writeLabel(&svg, "soft", "end", stallChartWidth-8, 20, "Lower is better. Logarithmic scale.")
	y := axis{low: 0.3, high: load.Millis(StallTimeout), from: stallPlotBottom, to: stallPlotTop}
	for _, v := range y.ticks() {
		writeLabel(&svg, "soft", "end", stallChartLeft-6, y.position(v)+4, fmt.Sprintf("%.0f ms", v))
	}
	writeLabel(&svg, "soft", "end", stallChartLeft-6, stallPlotTop+4, "failed")
	width := float64(stallChartWidth-stallChartLeft) / float64(len(systems))
	for i, system := range systems {
		left := stallChartLeft + float64(i)*width
		x := axis{high: (stall.Length + 2*stall.Margin).Seconds(), from: left, to: left + width - stallPanelGap}
		stallPanel{t, stall, system, &svg, x, y}.write()
	}
	for i, key := range [][2]string{{"stalled", "clients of the stalled member"}, {"others", "clients of the others"}} {
		left := float64(stallChartLeft + 250*i)
		fmt.Fprintf(&svg, `<path class="%s" d="M%.0f %dh20"/>`, key[0], left, stallChartHeight-22)
		writeLabel(&svg, "", "start", left+26, stallChartHeight-18, key[1])
	}
	writeLabel(&svg, "soft", "end", stallChartWidth-stallPanelGap, stallChartHeight-18, "The stall is shaded.")
	svg.WriteString("</svg>\n")
	return svg.Bytes()
}

// stallPanel is the plot of one system.
type stallPanel struct {
	*Report
	Stall
	system string
	svg    *bytes.Buffer
	x, y   axis
}

func (p stallPanel) median(metric string) string {
	return Number(Median(p.Values(StallTotals, metric, p.system)))
}

func (p stallPanel) position(t time.Duration) float64 { return p.x.position((t + p.Margin).Seconds()) }

func (p stallPanel) write() {
	writeLabel(p.svg, "bold", "start", p.x.from, stallPlotTop-28, p.system)
	writeLabel(p.svg, "soft", "start", p.x.from, stallPlotTop-10,
		fmt.Sprintf("%s of %s puts failed, %s of %s leases lost",
			p.median(StallFailed), p.median(StallPuts), p.median(StallLost), p.median(StallLeases)))
	fmt.Fprintf(p.svg, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#f2f2f2"/>`,
		p.position(0), stallPlotTop, p.position(p.Length)-p.position(0), stallPlotBottom-stallPlotTop)
	for _, v := range p.y.ticks() {
		fmt.Fprintf(p.svg, `<path class="rule" d="M%.1f %.1fH%.1f"/>`, p.x.from, p.y.position(v), p.x.to)
	}
	for _, t := range []time.Duration{0, StallSettle, p.Length} {
		fmt.Fprintf(p.svg, `<path class="rule" d="M%.1f %dV%d"/>`, p.position(t), stallPlotTop, stallPlotBottom+4)
		writeLabel(p.svg, "soft", "middle", p.position(t), stallPlotBottom+18, fmt.Sprintf("%g s", t.Seconds()))
	}
	p.writeLine("others", StallOtherP99)
	p.writeLine("stalled", StallP99)
}

func (p stallPanel) writeLine(class, metric string) {
	var points []string
	for _, r := range p.Rows {
		if r.Section.Title != StallOverTime || r.Metric != metric || len(r.Values[p.system]) == 0 {
			continue
		}
		millis := min(max(Median(r.Values[p.system]), p.y.low), p.y.high)
		points = append(points, fmt.Sprintf("%.1f %.1f", p.x.position(r.Section.X), p.y.position(millis)))
	}
	fmt.Fprintf(p.svg, `<path class="%s" d="M%s"/>`+"\n", class, strings.Join(points, "L"))
}

func writeLabel(svg *bytes.Buffer, class, anchor string, x, y float64, text string) {
	fmt.Fprintf(svg, `<text class="%s" x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n",
		class, x, y, anchor, html.EscapeString(text))
}
