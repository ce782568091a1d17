package health

import "time"

// A member does work for its own clients that the others do not: it builds their responses, and reads for their lists,
// watches, hashes and snapshots. Any other member would be as slow with that work, so its delays are excused.

const (
	// DiskReadMin is the duration from which a read is taken to have missed the page cache.
	DiskReadMin = time.Millisecond
	// readTimePerByte is that of a disk that reads 125 MB/s.
	readTimePerByte = 8 * time.Nanosecond
	// queueTrips is how often one operation can wait in the disk's queue. An fsync writes and flushes twice.
	queueTrips = 5
	// excusedIntervals bounds the time for which an applier that is stuck in its own work goes unnoticed.
	excusedIntervals = 10 * Intervals
)

// Reads sums up the finished reads that took at least DiskReadMin.
type Reads struct {
	Count, Bytes int64
	Took         time.Duration
}

// ownWork has the samples of the last intervals, newest first.
type ownWork struct {
	reads        [Intervals / 2]Reads
	heldApplier  [2 * excusedIntervals]bool
	readQueueing time.Duration // the mean duration of a read, if the disk is as fast as the peers'
}

func (m *Monitor) measureOwnWork() {
	reads := m.recentReads()
	span := time.Duration(len(m.work.reads)) * m.interval()
	isDiskNormal := min(reads.Took, span) <= slowFactor*m.timeAtPeers(reads)
	m.work.readQueueing = 0
	if isDiskNormal && reads.Count > 0 {
		m.work.readQueueing = reads.Took / time.Duration(reads.Count)
	}

	isResponding := m.signal.IsBuildingResponse != nil && m.signal.IsBuildingResponse()
	waitsForSlowDisk := !isDiskNormal && reads.Took > span/2
	waitsBehindReads := isDiskNormal && reads.Took > 2*span
	push(m.work.heldApplier[:], isResponding && !waitsForSlowDisk || waitsBehindReads)
}

func (m *Monitor) recentReads() (sum Reads) {
	if m.signal.Store != nil {
		push(m.work.reads[:], m.signal.Store.Reads())
	}
	for _, r := range m.work.reads {
		sum = Reads{sum.Count + r.Count, sum.Bytes + r.Bytes, sum.Took + r.Took}
	}
	return sum
}

// timeAtPeers returns how long the fastest other voter's disk would need for the reads, one after another.
func (m *Monitor) timeAtPeers(r Reads) time.Duration {
	each := m.timeout
	for p := range m.reportingVoters {
		each = min(each, p.report.Recent[StoreRead])
	}
	return time.Duration(r.Count)*each + time.Duration(r.Bytes)*readTimePerByte
}

// excused returns the part of a component's delay that this member's own work can have caused.
func (m *Monitor) excused(c Component) time.Duration {
	switch c {
	case WAL, StoreWrite, StoreRead:
		return queueTrips * m.work.readQueueing
	case Apply:
		// The entries that queued up behind the work are applied after it, so it counts for twice the delay.
		intervals := min(2*m.own.Delays[Apply]/m.interval(), time.Duration(len(m.work.heldApplier)))
		return time.Duration(min(count(m.work.heldApplier[:intervals]), excusedIntervals)) * m.interval()
	}
	return 0
}

func count(samples []bool) (n int) {
	for _, isSet := range samples {
		if isSet {
			n++
		}
	}
	return n
}

// probeForPeers gives a peer that waits for its reads a figure to compare with. A disk that is not read would seem
// infinitely fast.
func (m *Monitor) probeForPeers() {
	for _, p := range m.peers {
		needsReference := m.reports(p) && p.report.IsAlert && p.report.Delays[StoreRead] >= DiskReadMin
		if needsReference && m.signal.Store != nil {
			m.signal.Store.ProbeReads()
		}
	}
}
