package scene

import (
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/plan"
)

// scene is a short play on a mended cluster. It fails the run if its demand does not hold.
type scene struct {
	name    string
	chance  int                                      // of 1000 runs that can play it
	among   func(w *cluster.World) []*cluster.Member // the members that atLeast counts; nil: the voters
	atLeast int                                      // the scene needs so many of them
	when    func(w *cluster.World) bool              // whether this run can play it; nil: each can
	play    func(w *cluster.World)
	quiet   bool // the scene changes nothing, so DemandProgress is not called after it
}

// act is a list of scenes that draw from one source of randomness, one after the other.
type act struct {
	// purpose and number choose the source: see plan/streams.go. With purpose zero it is the run's own.
	purpose, number uint64
	scenes          []scene
}

// acts are all scenes, in the order in which they are played. A new scene comes last, in an act with a source of
// its own: then it changes no run that does not play it.
var acts = []act{
	{scenes: []scene{
		{name: "transfer", chance: 500, atLeast: 2, play: demandTransfer},
		{name: "forwarding", chance: 500, atLeast: 2, among: check.Cluster, play: demandForwarding},
		{name: "reads", chance: 500, among: check.Cluster, play: demandReads, quiet: true},
		{name: "handover", chance: 300, atLeast: 3, play: demandHandover},
		{name: "quiet", chance: 200, atLeast: 3, play: demandQuiet},
		{name: "compaction", chance: 150, atLeast: 1, when: compacts, play: demandCompaction},
		{name: "stream", chance: 150, atLeast: 3, when: compacts, play: demandStream},
		{name: "overtaken", chance: 300, atLeast: 3, when: compacts, play: demandOvertaken},
		{name: "slow-read", chance: 100, atLeast: 3, play: demandSlowRead},
		{name: "comeback", chance: 200, atLeast: 3, play: demandComeback},
		{name: "stays", chance: 400, atLeast: 2, play: demandStays},
		{name: "resigns", chance: 200, atLeast: 2, play: demandResigns},
	}},
	{purpose: plan.OfLasting, scenes: []scene{
		{name: "over-outdated", chance: 200, atLeast: 3, play: demandOverOutdated},
		{name: "longest", chance: 300, atLeast: 3, play: demandLongest},
		{name: "changing", chance: 250, atLeast: 3, play: demandChanging},
		{name: "slow-disks", chance: 150, atLeast: 3, play: demandSlowDisks},
		{name: "stranger", chance: 150, atLeast: 3, play: demandStranger},
		{name: "late-voter", chance: 150, atLeast: 3, play: demandLateVoter},
		{name: "comeback-twice", chance: 150, atLeast: 3, play: demandComebackTwice},
		{name: "other-between", chance: 100, atLeast: 3, play: demandOtherBetween},
		{name: "first-word", chance: 100, atLeast: 3, when: compacts, play: demandFirstWord},
		{name: "sent-later", chance: 100, atLeast: 3, when: compacts, play: demandSentLater},
		{name: "slower-disks", chance: 100, atLeast: 3, play: demandSlowerDisks},
	}},
	{purpose: plan.OfReplaced, scenes: []scene{
		{name: "replaced", chance: 150, atLeast: 3, play: demandReplaced},
		{name: "leaving", chance: 100, atLeast: 3, play: demandLeaving},
		{name: "late-word", chance: 100, atLeast: 3, play: demandLateWord},
		{name: "old-connected", chance: 150, atLeast: 4, play: demandOldConnected},
	}},
	{purpose: plan.OfRefused, scenes: []scene{
		{name: "refused-stays", chance: 100, atLeast: 3, play: demandRefusedStays},
	}},
	{purpose: plan.OfLasting, number: 1, scenes: []scene{ // these leave fewer servers
		{name: "old-majority", chance: 100, atLeast: 3, play: demandOldMajority},
		{name: "alone", chance: 150, atLeast: 2, play: demandAlone},
	}},
	{purpose: plan.OfLongReads, scenes: []scene{
		{name: "long-read", chance: 200, atLeast: 3, when: readsBack, play: demandLongRead},
		{name: "long-move", chance: 100, atLeast: 1, when: compacts, play: demandLongMove},
	}},
	{purpose: plan.OfSleep, scenes: []scene{
		{name: "asleep", chance: 500, atLeast: 1, when: sleeps, play: demandNothing},
		{name: "call-wakes", chance: 500, atLeast: 1, when: sleeps, play: demandCallWakes},
		{name: "wakes", chance: 500, atLeast: 3, when: sleeps, play: demandWakes},
		{name: "return", chance: 500, atLeast: 3, when: sleeps, play: demandReturn},
		{name: "wakes-again", chance: 500, atLeast: 3, when: sleeps, play: demandWakes},
	}},
	{purpose: plan.OfLasting, number: 2, scenes: []scene{
		{name: "next-target", chance: 300, atLeast: 3, play: demandNextTarget},
	}},
	{purpose: plan.OfReplaced, number: 26, scenes: []scene{
		{name: "reverted", chance: 150, atLeast: 3, when: copiesDisks, play: demandReverted},
	}},
	{purpose: plan.OfReplaced, number: 1, scenes: []scene{
		{name: "not-evicted", chance: 100, atLeast: 3, play: demandNotEvicted},
		{name: "wiped", chance: 150, atLeast: 3, play: demandWiped},
	}},
	{purpose: plan.OfRepairs, scenes: []scene{ // these leave three members
		repairScene("lost-vote", demandLostVote),
		repairScene("lost-superseding", demandLostSuperseding),
		repairScene("lost-promotion", demandLostPromotion),
		repairScene("lost-last-entry", demandLostLastEntry),
		repairScene("last-copy-away", demandLastCopyAway),
		repairScene("different-holes", demandDifferentHoles),
		repairScene("stale-source", demandStaleSource),
		repairScene("lost-snapshots", demandLostSnapshots),
		repairScene("lost-tails", demandLostTails),
		repairScene("interrupted-repair", demandInterruptedRepair),
		repairScene("failing-source", demandFailingSource),
	}},
	{purpose: plan.OfDigests, scenes: []scene{
		{name: "diverges", chance: 150, atLeast: 3, play: demandDivergence},
	}},
}

// compacts reports whether members of this run take snapshots.
func compacts(w *cluster.World) bool { return w.Knobs.Compaction.LogBytes > 0 }

// readsBack reports whether a leader of this run has to read from its log what members lack, because its cache is
// small.
func readsBack(w *cluster.World) bool {
	const small = 500
	cache := w.Knobs.Raft.CacheBytesMax
	return compacts(w) && cache > 0 && cache <= small
}

// PlayAll plays the scenes that the seed has chosen for this run.
func PlayAll(w *cluster.World) {
	for _, a := range acts {
		if a.purpose == 0 {
			playAct(w, a)
			continue
		}
		w.With(w.Stream(a.purpose, a.number, 0), func() { playAct(w, a) })
	}
}

func playAct(w *cluster.World, a act) {
	for _, s := range a.scenes {
		if w.Failure == nil && (s.when == nil || s.when(w)) {
			playScene(w, s)
		}
	}
}

// playScene plays a scene if there are enough members and chance wants it, and then demands that the cluster goes
// on.
func playScene(w *cluster.World, s scene) {
	among := check.Voters
	if s.among != nil {
		among = s.among
	}
	if len(among(w)) < s.atLeast || !w.Chance(s.chance) {
		return
	}
	w.Tell("scene %s", s.name)
	s.play(w)
	if w.Failure == nil && !s.quiet {
		DemandProgress(w)
	}
}
