package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

const legend = "Median (lowest..highest) of the rounds. Ratios are to the first system within a round."

// table returns the cells of one section of a load, with a header. Its systems are in the same order in all sections.
func table(ofLoad, rows []*Row) [][]string {
	systems := slices.DeleteFunc(systemsOf(ofLoad), func(s string) bool { return !slices.Contains(systemsOf(rows), s) })
	cells := [][]string{{rows[0].Section.String(), systems[0]}}
	for _, system := range systems[1:] {
		cells[0] = append(cells[0], system, "ratio")
	}
	for _, r := range rows {
		base := r.Values[systems[0]]
		line := []string{r.Metric, medianText(base)}
		for _, system := range systems[1:] {
			line = append(line, medianText(r.Values[system]), ratioText(r.Values[system], base))
		}
		cells = append(cells, line)
	}
	return cells
}

// WriteText prints a table for each section.
func (t *Report) WriteText(w io.Writer) {
	width := 0
	for _, r := range t.Rows {
		width = max(width, len(r.Section.String()), len(r.Metric)+2)
	}
	fmt.Fprintln(w, legend)
	for _, metric := range t.Unavailable {
		fmt.Fprintf(w, "Unavailable on this machine or file system: %s\n", metric)
	}
	columns := tabwriter.NewWriter(w, 10, 0, 2, ' ', tabwriter.AlignRight)
	defer columns.Flush()
	for _, ofLoad := range groupBy(t.Rows, byTitle) {
		if byTitle(ofLoad[0]) == StallOverTime {
			continue // only the chart shows these
		}
		for _, rows := range groupBy(ofLoad, bySection) {
			fmt.Fprintln(columns)
			for i, line := range table(ofLoad, rows) {
				label := strings.Repeat("  ", min(i, 1)) + line[0]
				fmt.Fprintf(columns, "%-*s\t%s\t\n", width, label, strings.Join(line[1:], "\t"))
			}
		}
	}
}

func medianText(values []float64) string {
	if len(values) == 0 {
		return ""
	}
	if len(values) == 1 {
		return Number(values[0])
	}
	return fmt.Sprintf("%s (%s..%s)", Number(Median(values)), Number(slices.Min(values)), Number(slices.Max(values)))
}

// Ratios pairs the rounds. It skips those in which the base is zero, as CPU and memory are without /proc.
func Ratios(values, base []float64) (all []float64) {
	for i := range min(len(values), len(base)) {
		if base[i] > 0 {
			all = append(all, values[i]/base[i])
		}
	}
	return all
}

func ratioText(values, base []float64) string {
	ratios := Ratios(values, base)
	switch len(ratios) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%.2f", ratios[0])
	}
	return fmt.Sprintf("%.2f (%.2f..%.2f)", Median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// Median returns the median of a non-empty slice.
func Median(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// Number formats a small number with three significant digits, and a large one with thousands separators.
func Number(n float64) string {
	if n < 0 {
		return "-" + Number(-n)
	}
	if n < 100 {
		return fmt.Sprintf("%.3g", n)
	}
	s := strconv.FormatInt(int64(math.Round(n)), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
