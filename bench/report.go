package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// report collects figures round by round. It shows their medians, and their ratios to those of the first system.
type report struct {
	Runs []origin
	Rows []*row
}

// origin records how and where figures were measured.
type origin struct {
	Command string
	Machine machine
}

// section names a load. Sections that differ only in X are plotted together.
type section struct {
	Title string
	X     float64 `json:",omitempty"`
	Unit  string  `json:",omitempty"` // of X, in the plural; empty if there is no X
}

func (s section) String() string {
	switch {
	case s.Unit == "":
		return s.Title
	case s.X == 1:
		return fmt.Sprintf("%s, 1 %s", s.Title, strings.TrimSuffix(s.Unit, "s"))
	}
	return fmt.Sprintf("%s, %s %s", s.Title, number(s.X), s.Unit)
}

type row struct {
	Section section
	Metric  string // with its unit
	Systems []string
	Values  map[string][]float64 // by system, one for each round
}

// figures maps metrics to values.
type figures map[string]float64

// The metrics of most loads, in the order in which they are shown.
const (
	valOps     = "operations per second"
	valP50     = "p50 latency, us"
	valP99     = "p99 latency, us"
	valP999    = "p99.9 latency, us"
	valCPU     = "CPU per operation, us"
	valAllocs  = "allocations per operation"
	valSeconds = "time, s"
	valRSS     = "resident memory, MiB"
)

var usualMetrics = []string{valOps, valP50, valP99, valP999, valCPU, valAllocs, valSeconds, valRSS}

func (t *report) add(s section, metric, system string, value float64) {
	i := slices.IndexFunc(t.Rows, func(r *row) bool { return r.Section == s && r.Metric == metric })
	if i < 0 {
		i, t.Rows = len(t.Rows), append(t.Rows, &row{Section: s, Metric: metric, Values: map[string][]float64{}})
	}
	r := t.Rows[i]
	r.Systems, r.Values[system] = appendNew(r.Systems, system), append(r.Values[system], value)
}

func (t *report) addAll(s section, system string, all figures) {
	others := slices.Sorted(maps.Keys(all))
	for _, metric := range appendNew(slices.Clone(usualMetrics), others...) {
		if value, ok := all[metric]; ok {
			t.add(s, metric, system, value)
		}
	}
}

// merge adds the figures of a later run, which replace those of the same loads.
func (t *report) merge(later *report) {
	t.Rows = slices.DeleteFunc(t.Rows, func(old *row) bool {
		return slices.ContainsFunc(later.Rows, func(r *row) bool { return byTitle(r) == byTitle(old) })
	})
	t.Runs, t.Rows = append(t.Runs, later.Runs...), append(t.Rows, later.Rows...)
}

func (t *report) writeJSON(path string) error {
	b, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}

// readReport reads a file written by -json, of any release. Without a path, the report is empty.
func readReport(path string) (*report, error) {
	t := &report{}
	if path == "" {
		return t, nil
	}
	b, err := os.ReadFile(path)
	if err == nil && (json.Unmarshal(b, t) != nil || t.addLegacy(b) != nil || len(t.Rows) == 0) {
		err = fmt.Errorf("%s is not a -json report: pass a file that bench has written", path)
	}
	return t, err
}

// groupBy returns the rows for each key, in the order in which the keys first appear.
func groupBy[K comparable](rows []*row, key func(*row) K) (groups [][]*row) {
	for _, r := range rows {
		if i := slices.IndexFunc(groups, func(g []*row) bool { return key(g[0]) == key(r) }); i >= 0 {
			groups[i] = append(groups[i], r)
		} else {
			groups = append(groups, []*row{r})
		}
	}
	return groups
}

func byTitle(r *row) string    { return r.Section.Title }
func bySection(r *row) section { return r.Section }

func systemsOf(rows []*row) (all []string) {
	for _, r := range rows {
		all = appendNew(all, r.Systems...)
	}
	return all
}

func appendNew[T comparable](all []T, more ...T) []T {
	for _, v := range more {
		if !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	return all
}

// isTimeSeries reports whether a load's sections are too many for tables, and only show a trend.
func isTimeSeries(sections [][]*row) bool {
	return len(sections) > pointsMax && sections[0][0].Section.Unit == "seconds"
}

const legend = "Medians of the rounds. Ratios to the first system within a round: median (lowest..highest)."

// table returns the cells of one section of a load, with a header. Its systems are in the same order in all sections.
func table(load, rows []*row) [][]string {
	systems := slices.DeleteFunc(systemsOf(load), func(s string) bool { return !slices.Contains(systemsOf(rows), s) })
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

func (t *report) writeText(w io.Writer) {
	width := 0
	for _, r := range t.Rows {
		width = max(width, len(r.Section.String()), len(r.Metric)+2)
	}
	fmt.Fprintln(w, legend)
	columns := tabwriter.NewWriter(w, 10, 0, 2, ' ', tabwriter.AlignRight)
	defer columns.Flush()
	for _, load := range groupBy(t.Rows, byTitle) {
		sections := groupBy(load, bySection)
		if isTimeSeries(sections) {
			fmt.Fprintf(columns, "\n%s: see the plots of -output\n", load[0].Section.Title)
			continue
		}
		for _, rows := range sections {
			fmt.Fprintln(columns)
			for i, line := range table(load, rows) {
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
	return number(median(values))
}

// roundRatios pairs the rounds. It skips those in which the base is zero, as CPU and memory are without /proc.
func roundRatios(values, base []float64) (all []float64) {
	for i := range min(len(values), len(base)) {
		if base[i] > 0 {
			all = append(all, values[i]/base[i])
		}
	}
	return all
}

func ratioText(values, base []float64) string {
	ratios := roundRatios(values, base)
	switch len(ratios) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%.2f", ratios[0])
	}
	return fmt.Sprintf("%.2f (%.2f..%.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

// median returns the median of a non-empty slice.
func median(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// number formats a small number with three significant digits, and a large one with thousands separators.
func number(n float64) string {
	if n < 100 {
		return fmt.Sprintf("%.3g", n)
	}
	s := strconv.FormatInt(int64(math.Round(n)), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
