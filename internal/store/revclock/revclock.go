// Package revclock chooses the first revision of a new history from the wall clock (ADR 48).
//
// The clock advances by 100,000 revisions per second, which is more than a cluster writes on average. So it is ahead of
// the old cluster, and of each earlier restore, although nothing records what those have written.
package revclock

import "time"

const (
	// Limit is above all raised revisions. Lua's JSON encoder, which APISIX uses, rounds numbers of over 14 digits.
	Limit = 100_000_000_000_000
	// Margin is how far a new history starts above its source if the clock is of no use. It covers a day of 10,000
	// writes per second.
	Margin = 1_000_000_000
	// FloorMax is the highest floor for which First stays below Limit.
	FloorMax = Limit - 2*Margin - 1

	perMillisecond = 100
)

// epoch is when the clock was zero. It reaches Limit in 2057.
var epoch = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

func at(now time.Time) int64 { return (now.UnixMilli() - epoch.UnixMilli()) * perMillisecond }

// Covers reports whether the clock is valid, and has passed a revision.
func Covers(now time.Time, revision int64) bool {
	clock := at(now)
	return revision < clock && clock <= FloorMax
}

// Bound returns a revision that a cluster with this revision at that time does not soon exceed by writes, and that a
// later new history does exceed.
func Bound(then time.Time, revision int64) int64 {
	if Covers(then, revision) {
		return at(then)
	}
	return revision
}

// First returns the first revision of a new history, which is at least floor. source is the revision of the old data.
// A later call with the same arguments returns a higher result. If the clock is wrong or behind the source, that holds
// only within each period of 2.7 hours. isSure means that the result is the clock, which any later call will exceed.
func First(now time.Time, source, floor int64) (revision int64, isSure bool) {
	clock := at(now)
	base := max(source, floor-Margin)
	if Covers(now, base) {
		// The floor may be ahead of the clock, as after a restore with a bump of a cluster that was raised an hour ago.
		// Without the second term, another attempt with that bump would start at the same revision.
		//mutant:replace (clock-base)/2 0 bumped-restore-reuses-revisions
		revision = max(clock, floor+(clock-base)/2)
		return revision, revision == clock
	}
	phase := (clock%Margin + Margin) % Margin
	return base + Margin + phase, false
}
