package report

import (
	"bytes"
	"fmt"
	"html"
	"strings"
)

// The page loads no external resources.
const pageStyle = `
:root { color-scheme: light dark; --text: #1a1a1a; --back: #fff; --rule: #ddd; --soft: #666 }
@media (prefers-color-scheme: dark) { :root { --text: #e8e8e8; --back: #16181b; --rule: #383c42; --soft: #a0a4aa } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--text); background: var(--back); max-width: 1180px;
  margin: 2em auto; padding: 0 1em }
h2 { margin-top: 2.5em } p { color: var(--soft) }
.plots { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 480px), 1fr)); gap: 1em }
svg { width: 100%; max-width: 600px; fill: none } svg text { fill: var(--soft); font-size: 12px }
svg .title { fill: var(--text); font-size: 15px; font-weight: 600 } svg .rule { stroke: var(--rule) }
svg g path { stroke: var(--c); stroke-width: 2 } svg g circle { fill: var(--c) }
.s0 { --c: #8a8f98 } .s1 { --c: #2b7fd4 } .s2 { --c: #d55e00 } .s3 { --c: #009e73 } .s4 { --c: #cc79a7 }
.s5 { --c: #e69f00 } p span { margin-right: 1.5em; color: var(--c); font-weight: 600 }
.wide { overflow-x: auto } table { border-collapse: collapse; font-variant-numeric: tabular-nums; margin: 1em 0 }
td { padding: .25em .8em; text-align: right; border-bottom: 1px solid var(--rule); white-space: nowrap }
td:first-child { text-align: left } tr:first-child { font-weight: 600 }
`

// colors is the number of CSS classes s0, s1 and so on.
const colors = 6

// Page returns the report as HTML.
func (t *Report) Page() []byte {
	b := bytes.NewBufferString(`<!DOCTYPE html><html lang="en"><head><meta charset="utf-8"/>` +
		`<meta name="viewport" content="width=device-width, initial-scale=1"/><title>Balsa benchmarks</title>` +
		"<style>" + pageStyle + "</style></head><body><h1>Balsa benchmarks</h1><p>" + legend + "</p>\n")
	for _, run := range t.Runs {
		m := run.Machine
		fmt.Fprintf(b, "<p><code>%s</code><br/>%s</p>\n", html.EscapeString(run.Command),
			html.EscapeString(fmt.Sprintf("%s. %s. %s.", m.Time, m, strings.Join(m.Versions, ", "))))
	}
	for _, ofLoad := range groupBy(t.Rows, byTitle) {
		fmt.Fprintf(b, "<h2>%s</h2>\n", html.EscapeString(ofLoad[0].Section.Title))
		sections := groupBy(ofLoad, bySection)
		if len(sections) > 1 {
			writePlots(b, ofLoad)
		}
		if !isTimeSeries(sections) {
			for _, rows := range sections {
				writeTable(b, table(ofLoad, rows))
			}
		}
	}
	b.WriteString("</body></html>\n")
	return b.Bytes()
}

func writePlots(b *bytes.Buffer, ofLoad []*Row) {
	systems := systemsOf(ofLoad)
	b.WriteString("<p>")
	for i, system := range systems {
		fmt.Fprintf(b, `<span class="s%d">%s</span>`, i%colors, html.EscapeString(system))
	}
	b.WriteString(`</p><div class="plots">`)
	for _, rows := range groupBy(ofLoad, func(r *Row) string { return r.Metric }) {
		writeChart(b, rows, systems)
	}
	b.WriteString("</div>\n")
}

func writeTable(b *bytes.Buffer, cells [][]string) {
	b.WriteString(`<div class="wide"><table>`)
	for _, line := range cells {
		b.WriteString("<tr>")
		for _, cell := range line {
			fmt.Fprintf(b, "<td>%s</td>", html.EscapeString(cell))
		}
		b.WriteString("</tr>\n")
	}
	b.WriteString("</table></div>\n")
}
