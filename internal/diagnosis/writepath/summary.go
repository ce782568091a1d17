package writepath

import (
	"slices"
	"time"
)

// Summary aggregates the latencies of many writes.
type Summary struct {
	Ways     int
	P50, P99 time.Duration // end to end
	Legs     [LegCount]LegSummary
	// DiskShare is the fraction of writes whose commit waited for the leader's disk.
	DiskShare float64
}

// LegSummary aggregates one leg over many writes.
type LegSummary struct {
	P50, P99 time.Duration
	// Share is the leg's fraction of the callers' total wait. The shares of all legs sum to one.
	Share float64
}

// Summarize aggregates ways. The legs of a branch count toward the shares only where it was on the critical path.
func Summarize(ways []Way) Summary {
	s := Summary{Ways: len(ways)}
	if len(ways) == 0 {
		return s
	}
	all := make([]time.Duration, len(ways))
	total := time.Duration(0)
	for i := range ways {
		all[i] = ways[i].End - ways[i].Start
		total += all[i]
		if ways[i].Disk {
			s.DiskShare += 1 / float64(len(ways))
		}
	}
	s.P50, s.P99 = quantiles(all)
	for l := range LegCount {
		waited := time.Duration(0)
		for i := range ways {
			all[i] = ways[i].Legs[l]
			if ways[i].Waited(l) {
				waited += all[i]
			}
		}
		s.Legs[l].P50, s.Legs[l].P99 = quantiles(all)
		s.Legs[l].Share = float64(waited) / float64(max(total, 1))
	}
	return s
}

// quantiles returns the median and the p99 of all, which it sorts in place.
func quantiles(all []time.Duration) (p50, p99 time.Duration) {
	slices.Sort(all)
	return all[len(all)/2], all[len(all)*99/100]
}
