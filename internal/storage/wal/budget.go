package wal

import "math/bits"

// With Options.BytesMax the segments are sized to the budget, and Prepare moves entries out of the oldest segment
// whenever the files exceed it. The caller keeps the live entries below three quarters of it.
const (
	// budgetSegments is the number of segments into which a budget is divided. A budget always allows at least
	// budgetSegmentsMin: with fewer, the last segment and the spares would use it up.
	budgetSegments    = 16
	budgetSegmentsMin = 8
	// segmentBytesPerGroup keeps the checkpoint frame below a tenth of a segment.
	segmentBytesPerGroup = 512
	// moveCredit is how many bytes may be moved for each one appended. Records that pack badly can keep the files over
	// the budget, and would be moved forever.
	moveCredit = 4
	// budgetFrameBytes is the size of a frame of moved entries. A fraction of a small segment would be mostly padding.
	budgetFrameBytes = 256 << 10
)

// fitBudget sets the defaults that follow from BytesMax.
func (o *Options) fitBudget() {
	if o.BytesMax <= 0 {
		return
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = min(max(roundUp(o.BytesMax/budgetSegments), segmentBytesSmall), segmentBytesDefault)
	}
	if o.SparesMax == 0 {
		o.SparesMax = int(min(max(o.BytesMax/o.SegmentBytes/budgetSegmentsMin, sparesMaxLight), sparesMaxDefault))
	}
}

// minSegmentBytes returns the smallest segment size for the current number of groups, or zero without a budget. It is a
// power of two, so that spares still fit after a few more groups are added.
func (l *Log) minSegmentBytes() int64 {
	if l.options.BytesMax <= 0 {
		return 0
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return min(int64(1)<<bits.Len(uint(len(l.order)*segmentBytesPerGroup)), segmentBytesMax)
}

// isOverBudget reports whether the segments in use leave too little of the budget for the spares, and a quarter of them
// can be reclaimed.
func (l *Log) isOverBudget() bool {
	size := max(l.options.SegmentBytes, l.minSegmentBytes())
	budget := max(l.options.BytesMax, budgetSegmentsMin*size) - int64(l.options.SparesMax)*size
	l.mu.RLock()
	defer l.mu.RUnlock()
	var bytes, live int64
	for _, s := range l.segments[:len(l.segments)-1] {
		bytes, live = bytes+s.size, live+s.live
	}
	return bytes+size > budget && 4*live < 3*bytes
}

// mayMove reports whether there is credit left for moving. A log starts with enough to move all its entries. Only
// Append earns credit: the segment headers that moving itself causes would keep it going forever.
func (l *Log) mayMove(s Stats) bool {
	debt := int64(s.Moved) - moveCredit*l.appended.Load()
	l.minDebt = min(l.minDebt, debt) // or a long run would save up credit without bound
	return debt-l.minDebt <= 2*s.Live
}

// movableForBudget is movable for a log with a budget. It lists the whole oldest segment, because there may be no
// further Append to pace the moves.
func (l *Log) movableForBudget() []recordRef {
	if !l.mayMove(l.Stats()) {
		return nil
	}
	over := l.isOverBudget()
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !over && !l.isWorthMoving() {
		return nil
	}
	return l.recordsIn(l.segments[0], l.segments[0].size)
}
