package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// ratioTable collects figures round by round. It prints their medians, and their ratios to those of the first system.
type ratioTable struct {
	systems []string
	rows    []*ratioRow
}

type ratioRow struct {
	section, metric string
	values          map[string][]float64 // by system, one for each round
}

func (t *ratioTable) add(section, metric, system string, value float64) {
	if !slices.Contains(t.systems, system) {
		t.systems = append(t.systems, system)
	}
	i := slices.IndexFunc(t.rows, func(r *ratioRow) bool { return r.section == section && r.metric == metric })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, &ratioRow{section, metric, map[string][]float64{}})
	}
	t.rows[i].values[system] = append(t.rows[i].values[system], value)
}

func (t *ratioTable) addResult(section, system string, r Result, cpuUsPerOp float64) {
	t.add(section, "operations per second", system, r.OpsPerSec)
	t.add(section, "p50 latency, us", system, r.P50us)
	t.add(section, "p99 latency, us", system, r.P99us)
	t.add(section, "CPU per operation, us", system, cpuUsPerOp)
}

func (t *ratioTable) write(w io.Writer) {
	if len(t.rows) == 0 {
		return
	}
	width := 0
	for _, r := range t.rows {
		width = max(width, len(r.section), len(r.metric)+2)
	}
	fmt.Fprintf(w, "Medians of the rounds. Ratios to %s within a round: median (lowest..highest).\n", t.systems[0])
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer tw.Flush()
	for i, r := range t.rows {
		if i == 0 || r.section != t.rows[i-1].section {
			fmt.Fprintf(tw, "\n%-*s\t%10s\t", width, r.section, t.systems[0])
			for _, system := range t.systems[1:] {
				fmt.Fprintf(tw, "%10s\t%17s\t", system, "ratio")
			}
			fmt.Fprintln(tw)
		}
		base := r.values[t.systems[0]]
		fmt.Fprintf(tw, "  %-*s\t%s\t", width-2, r.metric, medianText(base))
		for _, system := range t.systems[1:] {
			fmt.Fprintf(tw, "%s\t%s\t", medianText(r.values[system]), ratioText(r.values[system], base))
		}
		fmt.Fprintln(tw)
	}
}

func medianText(values []float64) string {
	if len(values) == 0 {
		return ""
	}
	if m := median(values); m < 100 {
		return fmt.Sprintf("%.3g", m)
	}
	return count(median(values))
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
