package plan

import (
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// DrawKnobs draws the parameters of a run. Changing the order of its draws changes every seed's run. embedder says that
// the run uses an application's state machines.
func DrawKnobs(o Options, embedder bool, r *rand.Rand) Knobs {
	k := Knobs{
		Members:  loop.Pick(r, 1, 3, 3, 3, 3, 5, 5, 5),
		Spares:   loop.Pick(r, 0, 1, 2, 4),
		Duration: time.Duration(30+r.IntN(60)) * time.Second,
		Faults:   drawFaults(r),
		Raft: raft.Config{
			ElectionTicks:       loop.Pick(r, 10, 10, 20, 40),
			AppendBytesMax:      loop.Pick[uint64](r, 1, 150, 1000, 0),
			InflightBytesMax:    loop.Pick[uint64](r, 1, 300, 3000, 0),
			UncommittedBytesMax: loop.Pick[uint64](r, 1500, 20_000, 0, 0),
			ApplyBytesMax:       loop.Pick[uint64](r, 1, 500, 0),
			CacheBytesMax:       loop.Pick[uint64](r, 1, 500, 5000, 0),
		},
		SegmentBytes:  loop.Pick[int64](r, 8<<10, 12<<10, 32<<10, 128<<10),
		SpareSegments: loop.Pick(r, 1, 2, 6),
		PendingBytes:  loop.Pick(r, 400, 10_000, 0, 0),
		Clients:       1 + r.IntN(10),
		Keys:          1 + r.IntN(5),
		Think:         time.Duration(20+r.IntN(1000)) * time.Millisecond,
		ToLeaders:     loop.Pick(r, 0, 0, 50, 90),
		ReadPart:      loop.Pick(r, 10, 30, 50, 80),
		BurstMax:      loop.Pick(r, 1, 1, 4, 20),
		ValueBytes:    loop.Pick(r, 0, 50, 500, 5000),
		FaultEvery:    time.Duration(300+r.IntN(6000)) * time.Millisecond,
		OnLeader:      loop.Pick(r, 0, 30, 60, 90),
		Drift:         loop.Pick[int64](r, 50, 400),
		Latency:       time.Millisecond * loop.Pick[time.Duration](r, 5, 20, 100, 400),
		LateCopies:    loop.Pick(r, 50, 200, 800),
		Kinds:         drawMessageFaults(r),
	}
	k.Leases = drawLeases(r, k.Raft.ElectionTicks)
	k.Compaction, k.Padding = drawCompaction(r), loop.Pick(r, 0, 10, 100, 400)
	k.SessionClients, k.Sessions = drawSessions(r)
	k.LateMax = loop.Pick(r, k.ElectionTimeout()/4, 2*k.ElectionTimeout(), 50*time.Second)
	if o.Members != 0 {
		k.Members = o.Members
	}
	if o.Duration != 0 {
		k.Duration = o.Duration
	}
	if o.Faults != 0 {
		k.Faults = o.Faults
	}
	k.drawDisks(o, embedder)
	k.drawIndependentFaults(o)
	k.drawMonotonic(o)
	k.drawKeepsAlone(o)
	k.Drawn = k.Faults
	k.setWorkload(o.Workload)
	switch o.Workload {
	case workloadSleep:
		k.drawQuiescence(o)
	case workloadRemovals:
		k.drawRemovals(o)
	case workloadGroups:
		k.drawGroups(o)
	case workloadPlacement:
		k.AutoTransfer = true
	case workloadReplicas:
		k.drawReplicas(o, embedder)
	case workloadArchive:
		k.Archive = !embedder
	}
	var ids []raft.NodeID
	for id := 1; id <= k.Members; id++ {
		ids = append(ids, raft.NodeID(id))
	}
	k.Raft.Configuration = raft.NewConfiguration(ids...)
	if r.IntN(2) == 0 {
		for i := range k.Raft.Configuration.Members {
			k.Raft.Configuration.Members[i].Priority = loop.Pick[uint8](r, 0, 0, 1, 2)
		}
	}
	k.simplify(o.Without.simple)
	k.omitMessageFaults(o.Without.messageFaults)
	k.Faults &^= o.Without.faults
	return k
}

// drawMonotonic draws the share of monotonic reads, from its own random stream.
func (k *Knobs) drawMonotonic(o Options) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, OfMonotonic)))
	k.Leases.Monotonic = loop.Pick(r, 0, 0, 100+r.IntN(500))
}

// drawQuiescence makes the group quiesce whenever it can. It uses its own random stream.
func (k *Knobs) drawQuiescence(o Options) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, OfQuiescence)))
	k.QuiesceAfter = loop.Pick(r, Tick, Tick, 5*Tick, k.ElectionTimeout())
	k.Clients, k.SessionClients = 1+r.IntN(3), loop.Pick(r, 0, 0, 1)
	k.Think = loop.Pick(r, time.Second, 10*time.Second, 40*time.Second)
	k.Raft.FirstLeader = raft.NodeID(loop.Pick(r, 0, 1, k.Members))
}

// drawRemovals makes hosts remove the group. It uses its own random stream. No data directory is lost or corrupted in
// such a run: together with the removals, that would be more than a cluster tolerates. Nor is any state machine
// durable, because the host does not remove its files.
func (k *Knobs) drawRemovals(o Options) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, OfRemovals)))
	if o.Members == 0 {
		k.Members = loop.Pick(r, 3, 3, 4, 5)
	}
	k.RemovalEvery = loop.Between(r, time.Second, 15*time.Second)
	k.Faults &^= FaultWipe | FaultRecycle | FaultRot
	k.Drawn, k.Keeps, k.Alone = k.Faults, false, Alone{}
}

// drawGroups makes the hosts run many groups. It uses its own random stream. The hosts stay the same and keep their
// data directories during the fault phase, and no clock jumps further than leases tolerate.
func (k *Knobs) drawGroups(o Options) {
	k.drawQuiescence(o)
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, OfGroups)))
	if o.Members == 0 {
		k.Members = loop.Pick(r, 3, 4, 4, 5)
	}
	k.Spares, k.Groups = 0, 6+r.IntN(6)
	k.Clients, k.SessionClients, k.Think = 1, 0, loop.Pick(r, time.Second/2, 2*time.Second)
	k.OperateEvery = loop.Pick(r, time.Second, 4*time.Second)
	k.Raft.FirstLeader = 0
	k.Compaction.ChunkBytes = max(k.Compaction.ChunkBytes, 200)
	k.SegmentBytes = max(k.SegmentBytes, 32<<10) // or most of a run's time goes into moving entries between segments
	k.Compaction.SharedTimes = loop.Pick[int64](r, 2, 16)
	k.Faults &^= FaultMembers | FaultWipe | FaultRecycle | FaultJump
	k.Drawn, k.Ruin = k.Faults, false
}

// drawReplicas adds the servers of a second site, and further learners. It uses its own random stream.
func (k *Knobs) drawReplicas(o Options, embedder bool) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, ofReplicas)))
	if o.Members == 0 {
		k.Members = 3
	}
	k.Spares, k.ToLeaders = loop.Pick(r, k.Members, k.Members, k.Members, k.Members+1, 10), 0
	k.AutoTransfer, k.Archive = r.IntN(4) == 0, r.IntN(6) == 0 && !embedder && HasArchive
	k.Compaction.ChunkBytes = max(k.Compaction.ChunkBytes, 512) // or snapshots take most of a run's time
	k.FaultEvery = max(k.FaultEvery, k.ElectionTimeout())       // or a whole site is rarely ready for a switchover
	if o.Faults == 0 && k.Faults != FaultNone {
		k.Faults &= Faults(r.Uint64() & r.Uint64()) // a quarter of the kinds, for the same reason
		k.Faults |= loop.Pick(r, FaultRot, FaultRecycle, FaultWipe, FaultSlowDisk, FaultPower)
		k.Drawn = k.Faults
		k.Faults |= FaultPartition | FaultUsurp // for the sites; the nemesis injects only the drawn kinds
	}
}

// drawKeepsAlone draws whether durable state machines have KeepsAlone, from its own random stream.
func (k *Knobs) drawKeepsAlone(o Options) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, ofKeepsAlone)))
	if k.Keeps && r.IntN(3) == 0 {
		k.Alone = Alone{
			Yes: true, From: loop.Pick(r, 0, loop.Between(r, 0, k.Duration/2)),
			StateBytes: loop.Pick[int64](r, 0, 0, 5000, 20_000),
		}
	}
}

// drawSessions draws the session limits, which are tiny in most runs.
func drawSessions(r *rand.Rand) (sessionClients int, l host.SessionLimits) {
	return loop.Pick(r, 0, 1, 2, 4, 6), host.SessionLimits{
		SessionsMax:      loop.Pick[uint32](r, 1, 3, 6, 0),
		OpenMax:          loop.Pick[uint32](r, 1, 2, 0),
		ResponsesMax:     loop.Pick[uint32](r, 3, 6, 0),
		ResponseBytesMax: loop.Pick[uint64](r, 300, 1000, 0, 0),
	}
}

// drawCompaction draws when logs are compacted. In most runs that happens all the time.
func drawCompaction(r *rand.Rand) host.CompactionOptions {
	if r.IntN(7) == 0 {
		return host.CompactionOptions{}
	}
	bytes := loop.Pick[int64](r, 200, 600, 2000, 6000)
	return host.CompactionOptions{
		LogBytes:       bytes,
		TailBytes:      loop.Pick(r, 1, 1, bytes/4, bytes),
		ChunkBytes:     loop.Pick(r, 16, 64, 200, 512),
		BytesPerSecond: loop.Pick[int64](r, 1000, 4000, 0, 0),
	}
}

// drawDisks draws the disk parameters and disk faults, from its own random stream.
func (k *Knobs) drawDisks(o Options, embedder bool) {
	r := rand.New(rand.NewPCG(o.Seed, loop.Mix(0, ofDisks)))
	k.Keeps = r.IntN(4) == 0 && !embedder
	if drawn := drawKinds(r, ofDisks, loop.Pick(r, 20, 50)); o.Faults == 0 && k.Faults != FaultNone {
		k.Faults |= drawn
	}
	k.Ruin = r.IntN(8) == 0
	k.SetBack = r.IntN(4) == 0
}

// drawIndependentFaults enables or omits each fault that has its own random stream.
func (k *Knobs) drawIndependentFaults(o Options) {
	for i := range KindsOfFaults {
		r := rand.New(rand.NewPCG(o.Seed, loop.Mix(loop.Mix(0, ofItself), uint64(i))))
		if KindsOfFaults[i].source == ofItself && r.IntN(100) < 30 && o.Faults == 0 && k.Faults != FaultNone {
			k.Faults |= 1 << i
		}
	}
}

func drawLeases(r *rand.Rand, electionTicks int) Leases {
	usual := time.Duration(electionTicks) * Tick
	return Leases{
		Promise: loop.Pick(r, 0, usual/2, usual, usual, usual, 2*usual),
		Odd:     loop.Pick(r, 0, 0, 300, 900),
		Weights: loop.Pick(r, [Levels]int{8, 0, 0, 0, 0}, [Levels]int{4, 4, 4, 2, 2}, [Levels]int{1, 8, 1, 0, 0},
			[Levels]int{1, 1, 8, 1, 1}, [Levels]int{2, 2, 1, 4, 4}),
	}
}

// drawMessageFaults gives some kinds of messages higher fault rates than others: a bug often depends on one particular
// message being lost.
func drawMessageFaults(r *rand.Rand) (kinds [MessageKinds]messageFaults) {
	usual := messageFaults{
		Lost:       loop.Pick(r, 5, 50, 200),
		Duplicated: loop.Pick(r, 10, 100, 400),
		Late:       loop.Pick(r, 2, 20, 100),
	}
	for i := range kinds {
		worse := func(n int) int { return min(800, n*loop.Pick(r, 0, 1, 1, 1, 1, 5, 20)) }
		if i >= MessageKindsFrequent {
			worse = func(n int) int { return min(600, n*loop.Pick(r, 1, 5, 20)) }
		}
		kinds[i] = messageFaults{Lost: worse(usual.Lost), Duplicated: worse(usual.Duplicated), Late: worse(usual.Late)}
	}
	return kinds
}

// drawFaults draws which kinds of faults a run has. Runs with few kinds reach states that a mixture of all hides.
func drawFaults(r *rand.Rand) Faults {
	if r.IntN(20) == 0 {
		return FaultNone
	}
	return drawKinds(r, ofKnobs, loop.Pick(r, 20, 40, 60))
}

// drawKinds enables each kind of fault of this stream with the given probability in percent.
func drawKinds(r *rand.Rand, source uint64, percent int) (f Faults) {
	for i := range KindsOfFaults {
		if KindsOfFaults[i].source == source && r.IntN(100) < percent {
			f |= 1 << i
		}
	}
	return f
}

// Add enables more kinds of faults, except those that are omitted.
func (k *Knobs) Add(o Options, more Faults) {
	k.Drawn |= more
	k.Faults |= more &^ o.Without.faults
}
