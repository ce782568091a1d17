package timeline

import "time"

// Totals are a member's counters and histograms since its start.
type Totals struct {
	Write, Read, Fsync, Apply Histogram
	RTT                       map[uint64]Histogram // by peer
	// Failed has the requests that failed through no fault of the client. Write and Read have only successful ones.
	Failed Histogram
}

// Window is the aggregate of a recent period.
type Window struct {
	Span                      time.Duration // the period that it covers
	Reads, Writes, Failures   uint64
	Failed                    Latency
	Write, Read, Fsync, Apply Latency
	RTT                       map[uint64]Latency // by peer
	// Pause is the longest time for which the process did not run: SIGSTOP, a paused VM, or CPU starvation.
	Pause time.Duration
	CPU   float64 // cores used by the process
}

// sample is the activity in one interval. Unlike a point it keeps the buckets, so that quantiles can span samples.
type sample struct {
	write, read, fsync, apply Histogram
	rtt                       []peerHistogram
	failed                    Histogram
	span, pause, cpu          time.Duration
}

type peerHistogram struct {
	peer uint64
	Histogram
}

// reading is a snapshot of the totals.
type reading struct {
	Totals
	at  time.Time
	cpu time.Duration
}

func (r *reading) since(earlier *reading) *sample {
	s := &sample{
		write: r.Write.since(earlier.Write), read: r.Read.since(earlier.Read),
		fsync: r.Fsync.since(earlier.Fsync), apply: r.Apply.since(earlier.Apply),
		failed: r.Failed.since(earlier.Failed), span: r.at.Sub(earlier.at), cpu: r.cpu - earlier.cpu,
	}
	for peer, h := range r.RTT {
		s.rtt = append(s.rtt, peerHistogram{peer, h.since(earlier.RTT[peer])})
	}
	return s
}

func aggregate(samples ...*sample) Window {
	var sum sample
	rtt := map[uint64]Histogram{}
	for _, s := range samples {
		sum.write.Add(s.write)
		sum.read.Add(s.read)
		sum.fsync.Add(s.fsync)
		sum.apply.Add(s.apply)
		sum.failed.Add(s.failed)
		sum.span, sum.cpu = sum.span+s.span, sum.cpu+s.cpu
		sum.pause = max(sum.pause, s.pause)
		for _, p := range s.rtt {
			p.Add(rtt[p.peer])
			rtt[p.peer] = p.Histogram
		}
	}
	w := Window{
		Span: sum.span, Failed: sum.failed.latency(), Pause: sum.pause, RTT: map[uint64]Latency{},
		Write: sum.write.latency(), Read: sum.read.latency(), Fsync: sum.fsync.latency(), Apply: sum.apply.latency(),
	}
	w.Reads, w.Writes, w.Failures = w.Read.Count, w.Write.Count, w.Failed.Count
	for peer, h := range rtt {
		if l := h.latency(); l.Count > 0 {
			w.RTT[peer] = l
		}
	}
	if sum.span > 0 {
		w.CPU = float64(sum.cpu) / float64(sum.span)
	}
	return w
}
