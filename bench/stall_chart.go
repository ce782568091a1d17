package main

import (
	"bytes"
	"fmt"
	"html"
	"slices"
	"strings"
	"time"
)

const (
	stallChartWidth, stallChartHeight = 760, 340
	stallChartLeft, stallPanelGap     = 64, 20
	stallPlotTop, stallPlotBottom     = 76, 270
	// stallBucket is the interval that one point of a line covers.
	stallBucket = 500 * time.Millisecond
)

const stallChartStyle = `text { font: 13px system-ui, sans-serif; fill: #1a1a1a } .soft { fill: #666 } ` +
	`.bold { font-weight: 600 } path { fill: none; stroke-width: 2; stroke-linejoin: round } ` +
	`.rule { stroke: #ddd; stroke-width: 1 } .stalled { stroke: #d55e00 } .others { stroke: #2b7fd4 }`

// chart draws the latency over time as an SVG file, with a panel for each system.
func (b *stallBench) chart(results []*stallResult) []byte {
	const title = "p99 latency of puts while the leader's disk stalls"
	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="%s">`+
		`<style>%s</style><rect width="100%%" height="100%%" fill="#fff"/>`+"\n",
		stallChartWidth, stallChartHeight, title, stallChartStyle)
	writeLabel(&svg, "bold", "start", 8, 20, title)
	writeLabel(&svg, "soft", "end", stallChartWidth-8, 20, "Lower is better. Logarithmic scale.")
	y := axis{low: 0.3, high: us(stallTimeout) / 1000, from: stallPlotBottom, to: stallPlotTop}
	for _, v := range y.ticks() {
		writeLabel(&svg, "soft", "end", stallChartLeft-6, y.position(v)+4, fmt.Sprintf("%.0f ms", v))
	}
	writeLabel(&svg, "soft", "end", stallChartLeft-6, stallPlotTop+4, "failed")
	width := float64(stallChartWidth-stallChartLeft) / float64(len(results))
	for i, r := range results {
		left := stallChartLeft + float64(i)*width
		x := axis{high: (b.length + 2*b.margin).Seconds(), from: left, to: left + width - stallPanelGap}
		stallPanel{b, &svg, x, y}.write(r)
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
	*stallBench
	svg  *bytes.Buffer
	x, y axis
}

func (p stallPanel) position(t time.Duration) float64 { return p.x.position((t + p.margin).Seconds()) }

func (p stallPanel) write(r *stallResult) {
	all := slices.Concat(r.puts[:]...)
	writeLabel(p.svg, "bold", "start", p.x.from, stallPlotTop-28, r.system)
	writeLabel(p.svg, "soft", "start", p.x.from, stallPlotTop-10,
		fmt.Sprintf("%d of %d puts failed, %d of %d leases lost", all.failed(), len(all), r.lost, r.leases))
	fmt.Fprintf(p.svg, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#f2f2f2"/>`,
		p.position(0), stallPlotTop, p.position(p.length)-p.position(0), stallPlotBottom-stallPlotTop)
	for _, v := range p.y.ticks() {
		fmt.Fprintf(p.svg, `<path class="rule" d="M%.1f %.1fH%.1f"/>`, p.x.from, p.y.position(v), p.x.to)
	}
	for _, t := range []time.Duration{0, stallSettle, p.length} {
		fmt.Fprintf(p.svg, `<path class="rule" d="M%.1f %dV%d"/>`, p.position(t), stallPlotTop, stallPlotBottom+4)
		writeLabel(p.svg, "soft", "middle", p.position(t), stallPlotBottom+18, fmt.Sprintf("%g s", t.Seconds()))
	}
	p.writeLine("others", slices.Concat(r.puts[1:]...))
	p.writeLine("stalled", r.puts[0])
}

func (p stallPanel) writeLine(class string, puts timeline) {
	var points []string
	for t := -p.margin; t+stallBucket <= p.length+p.margin; t += stallBucket {
		bucket := puts.between(t, t+stallBucket)
		if len(bucket) > 0 {
			top := p.y.position(min(max(bucket.p99Millis(), p.y.low), p.y.high))
			points = append(points, fmt.Sprintf("%.1f %.1f", p.position(t+stallBucket/2), top))
		}
	}
	fmt.Fprintf(p.svg, `<path class="%s" d="M%s"/>`+"\n", class, strings.Join(points, "L"))
}

func writeLabel(svg *bytes.Buffer, class, anchor string, x, y float64, text string) {
	fmt.Fprintf(svg, `<text class="%s" x="%.1f" y="%.1f" text-anchor="%s">%s</text>`+"\n",
		class, x, y, anchor, html.EscapeString(text))
}
