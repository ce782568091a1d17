package scene

import (
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// scene is a short scripted scenario on a healed cluster. It fails the run if its check does not hold.
type scene struct {
	name    string
	chance  int                                      // per 1000 eligible runs
	among   func(w *cluster.World) []*cluster.Member // the members that atLeast counts; default: the voters
	atLeast int                                      // the minimum number of such members
	when    func(w *cluster.World) bool              // whether the run is eligible; nil means always
	play    func(w *cluster.World)
	quiet   bool // the scene changes nothing, so DemandProgress is not called after it
}

// act is a sequence of scenes that share one random stream.
type act struct {
	// purpose and number select the stream: see plan/streams.go. Purpose 0 is the run's main stream.
	purpose, number uint64
	scenes          []scene
}

// acts are all scenes, in the order in which they are played. Add a new scene last, in an act with its own random
// stream: then it changes no run that does not play it.
var acts = []act{
	{purpose: plan.OfLasting, number: 4, scenes: []scene{ // these need the servers that later scenes remove
		{name: "switchover", chance: 1000, when: operator.HasSites, play: demandSwitchover},
		{name: "site-lost", chance: 1000, when: operator.HasSites, play: demandSiteLost},
		{name: "site-lost-again", chance: 500, when: operator.HasSites, play: demandSiteLost},
	}},
	{scenes: []scene{
		{name: "transfer", chance: 500, atLeast: 2, play: demandTransfer},
		{name: "forwarding", chance: 500, atLeast: 2, among: check.Cluster, play: demandForwarding},
		{name: "reads", chance: 500, among: check.Cluster, play: demandReads, quiet: true},
		{name: "handover", chance: 300, atLeast: 3, play: demandStallTransfer},
		{name: "quiet", chance: 200, atLeast: 3, play: demandNoElectionStorm},
		{name: "compaction", chance: 150, atLeast: 1, when: compacts, play: demandCompaction},
		{name: "stream", chance: 150, atLeast: 3, when: compacts, play: demandStream},
		{name: "overtaken", chance: 300, atLeast: 3, when: compacts, play: demandOvertaken},
		{name: "slow-read", chance: 100, atLeast: 3, play: demandSlowRead},
		{name: "comeback", chance: 200, atLeast: 3, play: demandComeback},
		{name: "stays", chance: 400, atLeast: 2, play: demandLeaderStays},
		{name: "resigns", chance: 200, atLeast: 2, play: demandStepDown},
	}},
	{purpose: plan.OfLasting, scenes: []scene{
		{name: "over-outdated", chance: 200, atLeast: 3, play: demandElectionDespiteStale},
		{name: "longest", chance: 300, atLeast: 3, play: demandLongest},
		{name: "changing", chance: 250, atLeast: 3, play: demandChanging},
		{name: "slow-disks", chance: 150, atLeast: 3, play: demandSlowDisks},
		{name: "stranger", chance: 150, atLeast: 3, play: demandRemovedLeaderStops},
		{name: "late-voter", chance: 150, atLeast: 3, play: demandLateVoter},
		{name: "comeback-twice", chance: 150, atLeast: 3, play: demandComebackTwice},
		{name: "other-between", chance: 100, atLeast: 3, play: demandAbandonedReplacement},
		{name: "first-word", chance: 100, atLeast: 3, when: compacts, play: demandTermFromSnapshot},
		{name: "sent-later", chance: 100, atLeast: 3, when: compacts, play: demandStaleSnapshot},
		{name: "slower-disks", chance: 100, atLeast: 3, play: demandSlowerDisks},
	}},
	{purpose: plan.OfReplaced, scenes: []scene{
		{name: "replaced", chance: 150, atLeast: 3, play: demandReplaced},
		{name: "leaving", chance: 100, atLeast: 3, play: demandLeaving},
		{name: "late-word", chance: 100, atLeast: 3, play: demandStaleRemovalIgnored},
		{name: "old-connected", chance: 150, atLeast: 4, play: demandOldConnected},
	}},
	{purpose: plan.OfRejected, scenes: []scene{
		{name: "refused-stays", chance: 100, atLeast: 3, play: demandRejectionIsFinal},
	}},
	{purpose: plan.OfLasting, number: 1, scenes: []scene{ // these leave fewer servers
		{name: "old-majority", chance: 100, atLeast: 3, play: demandOldMajority},
		{name: "alone", chance: 150, atLeast: 2, play: demandAlone},
	}},
	{purpose: plan.OfLongReads, scenes: []scene{
		{name: "long-read", chance: 200, atLeast: 3, when: readsBack, play: demandLongRead},
		{name: "long-move", chance: 100, atLeast: 1, when: compacts, play: demandLongMove},
	}},
	{purpose: plan.OfQuiescence, scenes: []scene{
		{name: "asleep", chance: 500, atLeast: 1, when: quiesces, play: demandSilence},
		{name: "call-wakes", chance: 500, atLeast: 1, when: quiesces, play: demandCallWakes},
		{name: "wakes", chance: 500, atLeast: 3, when: quiesces, play: demandWakes},
		{name: "return", chance: 500, atLeast: 3, when: quiesces, play: demandReturn},
		{name: "wakes-again", chance: 500, atLeast: 3, when: quiesces, play: demandWakes},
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
	{purpose: plan.OfLasting, number: 3, scenes: []scene{
		{name: "idle-resume", chance: 100, atLeast: 3, when: skipsTicks, play: demandIdleResume},
	}},
	{purpose: plan.OfReplaced, number: 27, scenes: []scene{
		{name: "volume-snapshots", chance: 150, atLeast: 3, when: mayResume, play: demandVolumeSnapshots},
	}},
}

// compacts reports whether members of this run take snapshots.
func compacts(w *cluster.World) bool { return w.Knobs.Compaction.LogBytes > 0 }

// readsBack reports whether this run's entry cache is so small that a leader must read from its log the entries that
// followers are missing.
func readsBack(w *cluster.World) bool {
	const small = 500
	cache := w.Knobs.Raft.CacheBytesMax
	return compacts(w) && cache > 0 && cache <= small
}

// PlayAll plays the scenes that the seed has chosen for this run.
func PlayAll(w *cluster.World) {
	if w.Knobs.AutoTransfer {
		return // scenes script who leads
	}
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

// playScene plays a scene with its probability, if there are enough members, and then checks that the cluster makes
// progress.
func playScene(w *cluster.World, s scene) {
	among := check.Voters
	if s.among != nil {
		among = s.among
	}
	if len(among(w)) < s.atLeast || !w.Chance(s.chance) {
		return
	}
	w.Logf("scene %s", s.name)
	s.play(w)
	if w.Failure == nil && !s.quiet {
		DemandProgress(w)
	}
}
