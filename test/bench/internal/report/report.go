// Package report collects figures round by round, and shows their medians, ranges and ratios as text and charts.
package report

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// Report is the figures of all rounds.
type Report struct {
	Command string
	Machine Machine
	Rows    []*Row

	// Unavailable lists the metrics that the machine could not measure.
	Unavailable []string `json:",omitempty"`
}

// Section names a load.
type Section struct {
	Title string
	X     float64 `json:",omitempty"`
	Unit  string  `json:",omitempty"` // of X, in the plural; empty if there is no X
}

// At returns the section of a load with a size, such as its number of clients.
func At[N int | uint64 | float64](title string, x N, unit string) Section {
	return Section{Title: title, X: float64(x), Unit: unit}
}

func (s Section) String() string {
	switch {
	case s.Unit == "":
		return s.Title
	case s.X == 1:
		return fmt.Sprintf("%s, 1 %s", s.Title, strings.TrimSuffix(s.Unit, "s"))
	}
	return fmt.Sprintf("%s, %s %s", s.Title, Number(s.X), s.Unit)
}

// Row is one metric of one section.
type Row struct {
	Section Section
	Metric  string // with its unit
	Systems []string
	Values  map[string][]float64 // by system, one for each round
}

// Figures maps metrics to values.
type Figures map[string]float64

// The metrics of most loads, in the order in which they are shown.
const (
	Ops      = "operations per second"
	P50      = "p50 latency, us"
	P99      = "p99 latency, us"
	P999     = "p99.9 latency, us"
	CPU      = "CPU per operation, us"
	Allocs   = "allocations per operation"
	Seconds  = "time, s"
	Resident = "resident memory, MiB"
)

var usualMetrics = []string{Ops, P50, P99, P999, CPU, Allocs, Seconds, Resident}

// Point is the figures of one system in one section and round.
type Point struct {
	Section Section
	System  string
	Figures Figures
}

// FiguresOf returns the figures of a load.
func FiguresOf(r load.Result) Figures {
	all := Figures{Ops: r.OpsPerSec, P50: r.P50us, P99: r.P99us, P999: r.P999us, CPU: r.CPUusPerOp}
	if r.AllocsPerOp > 0 { // unknown for a server
		all[Allocs], all["bytes allocated per operation"] = r.AllocsPerOp, r.BytesPerOp
	}
	return all
}

// Find returns a row, or nil if there is none.
func (t *Report) Find(s Section, metric string) *Row {
	for _, r := range t.Rows {
		if r.Section == s && r.Metric == metric {
			return r
		}
	}
	return nil
}

// Values returns the rounds of a figure.
func (t *Report) Values(s Section, metric, system string) []float64 {
	r := t.Find(s, metric)
	if r == nil {
		return nil
	}
	return r.Values[system]
}

// Add adds a round to a figure. NaN marks the metric as unavailable.
func (t *Report) Add(s Section, metric, system string, value float64) {
	if math.IsNaN(value) {
		t.Unavailable = appendNew(t.Unavailable, metric)
		return
	}
	r := t.Find(s, metric)
	if r == nil {
		r = &Row{Section: s, Metric: metric, Values: map[string][]float64{}}
		t.Rows = append(t.Rows, r)
	}
	r.Systems = appendNew(r.Systems, system)
	r.Values[system] = append(r.Values[system], value)
}

// AddAll adds a round to several figures.
func (t *Report) AddAll(s Section, system string, all Figures) {
	others := slices.Sorted(maps.Keys(all))
	for _, metric := range appendNew(slices.Clone(usualMetrics), others...) {
		if value, ok := all[metric]; ok {
			t.Add(s, metric, system, value)
		}
	}
}

// WriteJSON writes the file of -json.
func (t *Report) WriteJSON(path string) error {
	b, err := json.MarshalIndent(t, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}

// groupBy returns the rows for each key, in the order in which the keys first appear.
func groupBy[K comparable](rows []*Row, key func(*Row) K) (groups [][]*Row) {
	for _, r := range rows {
		if i := slices.IndexFunc(groups, func(g []*Row) bool { return key(g[0]) == key(r) }); i >= 0 {
			groups[i] = append(groups[i], r)
		} else {
			groups = append(groups, []*Row{r})
		}
	}
	return groups
}

func byTitle(r *Row) string    { return r.Section.Title }
func bySection(r *Row) Section { return r.Section }

func systemsOf(rows []*Row) (all []string) {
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
