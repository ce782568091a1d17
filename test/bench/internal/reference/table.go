package reference

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// kind is what a metric measures. The README groups the losses by it.
type kind string

const (
	kindCPU        kind = "CPU"
	kindWritten    kind = "Bytes written to disk"
	kindMemory     kind = "Memory"
	kindLatency    kind = "Latency"
	kindThroughput kind = "Throughput" // the only kind of which more is better
	kindTime       kind = "Time"
	kindFailures   kind = "Failures"
	kindLibrary    kind = "The library" // replaces the kind of a table that is about the library
)

// metric selects figures of a report, and says how to show them.
type metric struct {
	name    string // in the report
	kind    kind
	unit    string  // in the table, with a leading space
	divisor float64 // from the report's unit to the table's
}

// column is a system of a table.
type column struct {
	system, title string
	isRival       bool // a row in which Balsa is worse is a loss
}

// row selects the figures of one metric and section.
type row struct {
	label      string
	experiment string
	section    string // as the text report prints it
	metric     metric
	system     string // replaces that of the table's own column
	topic      string // the README's words for a loss in this row, and in similar ones
}

// table shows Balsa's figures beside those of other systems.
type table struct {
	id        string // in the page's marker
	header    string // of the labels
	own       column
	others    []column
	rows      []row
	isLibrary bool
}

// figure is the rounds of one system.
type figure struct {
	column
	rounds []float64
}

// comparison is a row with its figures.
type comparison struct {
	row
	own    figure
	others []figure
}

func (r *Results) rounds(at row, system string) ([]float64, error) {
	for _, measured := range r.Experiments[at.experiment].Rows {
		isSelected := measured.Section.String() == at.section && measured.Metric == at.metric.name
		if isSelected && len(measured.Values[system]) > 0 {
			return measured.Values[system], nil
		}
	}
	return nil, fmt.Errorf("experiment %s has no %q of %s in %q", at.experiment, at.metric.name, system, at.section)
}

// compare selects the figures of all rows. It fails if any is missing.
func (r *Results) compare(t table) (all []comparison, failed error) {
	for _, at := range t.rows {
		own := t.own
		own.system = cmp.Or(at.system, own.system)
		var figures []figure
		for _, c := range append([]column{own}, t.others...) {
			rounds, err := r.rounds(at, c.system)
			failed = errors.Join(failed, err)
			figures = append(figures, figure{c, rounds})
		}
		all = append(all, comparison{at, figures[0], figures[1:]})
	}
	return all, failed
}

func (c comparison) fewestRounds() int {
	fewest := len(c.own.rounds)
	for _, other := range c.others {
		fewest = min(fewest, len(other.rounds))
	}
	return fewest
}

func (c comparison) ratios(to figure) []float64 { return report.Ratios(c.own.rounds, to.rounds) }

// disadvantage is the factor by which Balsa is worse than another system, or below 1 if it is better. Like the charts,
// it is the median of the ratios within the rounds.
func (c comparison) disadvantage(to figure) float64 {
	ratio := report.Median(c.own.rounds) / report.Median(to.rounds) // infinite or NaN if the other has only zeros
	ratios := c.ratios(to)
	if len(ratios) > 0 {
		ratio = report.Median(ratios)
	}
	if c.metric.kind == kindThroughput {
		return 1 / ratio
	}
	return ratio
}

// base returns the system to which the table shows the ratio: the best rival, or else the first other one.
func (c comparison) base() figure {
	best := c.others[0]
	for _, other := range c.others[1:] {
		isBetter := !best.isRival || c.disadvantage(other) > c.disadvantage(best)
		if other.isRival && isBetter {
			best = other
		}
	}
	return best
}

func (c comparison) cell(f figure) string {
	format := func(v float64) string { return report.Number(v / c.metric.divisor) }
	return spread(f.rounds, format, c.metric.unit)
}

func (c comparison) ratioCell(to figure) string { return spread(c.ratios(to), formatRatio, "") }

func formatRatio(ratio float64) string { return fmt.Sprintf("%.2f", ratio) }

// spread returns the median of some rounds, and their range.
func spread(rounds []float64, format func(float64) string, unit string) string {
	if len(rounds) == 0 {
		return ""
	}
	median := format(report.Median(rounds)) + unit
	lowest, highest := format(slices.Min(rounds)), format(slices.Max(rounds))
	if lowest == highest {
		return median
	}
	return fmt.Sprintf("%s (%s to %s)", median, lowest, highest)
}

func (t table) markdown(rows []comparison) string {
	header := []string{t.header}
	for _, other := range t.others {
		header = append(header, other.title)
	}
	header = append(header, t.own.title)
	if len(t.others) == 1 {
		header = append(header, "Ratio")
	} else if len(t.others) > 1 {
		header = append(header, "Ratio to the best other library")
	}
	lines := [][]string{header}
	for _, c := range rows {
		line := []string{c.label}
		for _, other := range c.others {
			line = append(line, c.cell(other))
		}
		line = append(line, c.cell(c.own))
		if len(c.others) > 0 {
			line = append(line, c.ratioCell(c.base()))
		}
		lines = append(lines, line)
	}
	return markdownTable(lines, 1)
}

// markdownTable formats a header and rows. The columns after the first textColumns are right-aligned.
func markdownTable(lines [][]string, textColumns int) string {
	var text strings.Builder
	for i, line := range lines {
		fmt.Fprintf(&text, "| %s |\n", strings.Join(line, " | "))
		if i == 0 {
			rule := strings.Repeat("---|", textColumns) + strings.Repeat("---:|", len(line)-textColumns)
			fmt.Fprintf(&text, "|%s\n", rule)
		}
	}
	return text.String()
}

// wrap breaks a paragraph into lines of at most 120 columns, and indents all but the first.
func wrap(paragraph, indent string) string {
	const width = 120
	var text strings.Builder
	line := ""
	for word := range strings.FieldsSeq(paragraph) {
		switch {
		case line == "":
			line = word
		case len(line)+1+len(word) > width:
			text.WriteString(line + "\n")
			line = indent + word
		default:
			line += " " + word
		}
	}
	return text.String() + line + "\n"
}
