package timeline

import "time"

// The columns of a point. The file stores them in this order, so add new ones at the end. Times are in microseconds.
const (
	colSpan = iota
	colWrites
	colWriteSum
	colWriteP99
	colWriteMax
	colReads
	colReadSum
	colReadP99
	colReadMax
	colFsyncs
	colFsyncSum
	colFsyncP99
	colFsyncMax
	colFailures
	colRTT // the mean round-trip time to the slowest peer
	colPause
	colCPU
	colStoreBytes
	colDiskFreeBytes
	columns
)

// point summarizes the period that ends at a wall clock time.
type point struct {
	at     int64 // Unix milliseconds
	values [columns]int64
}

func newPoint(at time.Time, w Window, size Size) point {
	p := point{at: at.UnixMilli()}
	v := &p.values
	for col, l := range map[int]Latency{colWrites: w.Write, colReads: w.Read, colFsyncs: w.Fsync} {
		v[col], v[col+1] = int64(l.Count), (l.Mean * time.Duration(l.Count)).Microseconds()
		v[col+2], v[col+3] = l.P99.Microseconds(), l.Max.Microseconds()
	}
	for _, l := range w.RTT {
		v[colRTT] = max(v[colRTT], l.Mean.Microseconds())
	}
	v[colSpan], v[colFailures], v[colPause] = w.Span.Microseconds(), int64(w.Failures), w.Pause.Microseconds()
	v[colCPU] = int64(w.CPU * float64(v[colSpan]))
	v[colStoreBytes], v[colDiskFreeBytes] = size.StoreBytes, size.DiskFreeBytes
	return p
}

// add extends p by a later point. Latencies keep their maxima, or a short stall would vanish in a long period.
func (p *point) add(later point) {
	p.at = later.at
	for col, v := range later.values {
		switch col {
		case colWriteP99, colWriteMax, colReadP99, colReadMax, colFsyncP99, colFsyncMax, colRTT, colPause:
			p.values[col] = max(p.values[col], v)
		case colStoreBytes, colDiskFreeBytes:
			p.values[col] = v
		default:
			p.values[col] += v
		}
	}
}

func (p *point) minute() int64 { return p.at / time.Minute.Milliseconds() }
