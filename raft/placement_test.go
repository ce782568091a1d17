package raft

import "testing"

// TestChooseLeader starts from a healthy leader with two equal candidates, n2 and n3. Each row changes some facts.
func TestChooseLeader(t *testing.T) {
	const ms = 1_000_000
	type facts struct {
		situation
		n2, n3 *candidate
	}
	type change = func(*facts)
	var (
		stalled     = func(f *facts) { f.isStalled = true }
		slow        = func(f *facts) { f.Degraded = true }
		far         = func(f *facts) { f.Distance = 80 * ms }
		pinned      = func(f *facts) { f.Pinned = true }
		noQuorum    = func(f *facts) { f.quorumIsQuick = false }
		cutOff      = func(f *facts) { f.isLongStalled, f.quorumIsQuick, f.mayBeCutOff = true, false, true }
		backingOff  = func(f *facts) { f.mayYield, f.mayOptimize = false, false }
		allUnfit    = func(f *facts) { f.n2.Unfit, f.n3.Unfit = true, true }
		allStalled  = func(f *facts) { f.n2.Stalled, f.n3.Stalled = true, true }
		noReports   = func(f *facts) { f.n2.Health, f.n3.Health = Health{ID: 2}, Health{ID: 3} }
		n2Slow      = func(f *facts) { f.n2.Degraded = true }
		n3Slow      = func(f *facts) { f.n3.Degraded = true }
		n3Preferred = func(f *facts) { f.n3.priority = 1 }
		n3Reaches   = func(f *facts) { f.Reach, f.n2.Reach, f.n3.reachesMore = 2, 2, true }
	)
	for _, row := range []struct {
		name    string
		changes []change
		to      NodeID
		why     reason
	}{
		{"all healthy", nil, 0, noReason},
		{"a follower is degraded", []change{n2Slow}, 0, noReason},

		{"stalled", []change{stalled}, 2, diskStalled},
		{"stalled, without reports", []change{stalled, noReports}, 2, diskStalled},
		{"stalled, and no quorum could vote", []change{stalled, noQuorum}, 0, noReason},
		{"stalled, and so is n2", []change{stalled, func(f *facts) { f.n2.isQuick = false }}, 3, diskStalled},
		{"stalled, and all apply late", []change{stalled, allStalled}, 2, diskStalled},
		{"stalled, and n2 failed", []change{stalled, func(f *facts) { f.n2.hasFailed = true }}, 3, diskStalled},
		{"stalled, and n3 is preferred", []change{stalled, n3Preferred}, 3, diskStalled},
		{"stalled, and the preferred is degraded", []change{stalled, n3Preferred, n3Slow}, 2, diskStalled},
		{"stalled, and perhaps cut off", []change{cutOff, noReports}, 2, cannotCommit},
		{"stalled, and nobody reaches more", []change{cutOff}, 0, noReason},

		{"degraded", []change{slow}, 2, degraded},
		{"degraded, and pinned", []change{slow, allUnfit, pinned}, 2, degraded},
		{"degraded, and preferred", []change{slow, func(f *facts) { f.priority = 9 }}, 2, degraded},
		{"degraded, and n2 lags", []change{slow, func(f *facts) { f.n2.lags = true }}, 3, degraded},
		{"degraded, and n2 is far", []change{slow, func(f *facts) { f.n2.Distance = 80 * ms }}, 3, degraded},
		{"degraded, like all", []change{slow, n2Slow, n3Slow}, 0, noReason},
		{"degraded, and nothing is known", []change{slow, noReports}, 0, noReason},
		{"degraded, like all before", []change{slow, allUnfit}, 0, noReason},
		{"degraded by a new fault", []change{slow, allUnfit, func(f *facts) { f.mayFallBack = true }}, 2, degraded},

		{"n3 reaches more", []change{n3Reaches}, 3, outOfReach},
		{"n3 reaches more than the pinned", []change{n3Reaches, pinned}, 3, outOfReach},
		{"n3 reaches more, but is degraded", []change{n3Reaches, n3Slow}, 0, noReason},
		{"n3 reaches more again", []change{n3Reaches, backingOff}, 0, noReason},

		{"preferred", []change{n3Preferred}, 3, outranked},
		{"preferred, without reports", []change{n3Preferred, noReports}, 3, outranked},
		{"preferred, but degraded", []change{n3Preferred, n3Slow}, 0, noReason},
		{"preferred, but reaches fewer", []change{n3Preferred, func(f *facts) { f.n3.Reach = 2 }}, 0, noReason},
		{"preferred, but just back", []change{n3Preferred, func(f *facts) { f.n3.isSteady = false }}, 0, noReason},
		{"preferred, but unfit", []change{n3Preferred, allUnfit}, 0, noReason},
		{"preferred again", []change{n3Preferred, backingOff}, 0, noReason},

		{"far", []change{far}, 2, distant},
		{"far, and pinned", []change{far, pinned}, 0, noReason},
		{"far, and preferred", []change{far, func(f *facts) { f.priority = 1 }}, 0, noReason},
		{"far, and nothing is known", []change{far, noReports}, 0, noReason},
		{"far again", []change{far, backingOff}, 0, noReason},
		{"a little further", []change{func(f *facts) { f.Distance = 9 * ms }}, 0, noReason},
		{"all far", []change{far, func(f *facts) { f.n2.Distance, f.n3.Distance = 50*ms, 50*ms }}, 0, noReason},
	} {
		healthy := func(id NodeID) Health { return Health{ID: id, Reach: 3, Distance: ms} }
		candidates := []candidate{
			{Health: healthy(2), isQuick: true, isSteady: true}, {Health: healthy(3), isQuick: true, isSteady: true},
		}
		leader := situation{Health: healthy(1), quorumIsQuick: true, mayYield: true, mayOptimize: true}
		f := facts{leader, &candidates[0], &candidates[1]}
		for _, change := range row.changes {
			change(&f)
		}
		if to, why := chooseLeader(f.situation, candidates); to != row.to || why != row.why {
			t.Errorf("%s: n%d for reason %d, want n%d for reason %d", row.name, to, why, row.to, row.why)
		}
	}
}
