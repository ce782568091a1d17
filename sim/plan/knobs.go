package plan

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// Knobs are what a seed decides before the run starts. Limits are often tiny, so that what they guard happens all
// the time.
type Knobs struct {
	Members  int // with which the cluster starts
	Spares   int // other servers, which can become members
	Duration time.Duration
	Drawn    Faults // kinds of faults, by the seed or by the options
	Faults   Faults // Drawn without those that are left out

	Groups       int           // that the hosts start with, besides the first; zero: there is only the first
	OperateEvery time.Duration // on average, an operator does something to one of these

	Archive bool // the members back up to an object store
	Labels  bool // the members have names, and membership changes update their data
	Fenced  bool // half of the plain writes are only for the leader of the current or previous term

	RemovalEvery  time.Duration // on average, a host removes the group and joins it again; zero: none does
	Sleep         time.Duration // as in host.Config
	Raft          raft.Config   // without ID, Epoch and Rand, which the host sets
	SegmentBytes  int64
	SpareSegments int
	PendingBytes  int
	Compaction    host.CompactionOptions
	Padding       int // of a snapshot, in units of 9 bytes

	Clients    int
	Keys       int
	Think      time.Duration // between two operations of a client, at most
	ToLeaders  int           // of 100 operations, so many go to a member that says to lead
	ReadPart   int           // of 100 operations, so many are reads
	BurstMax   int           // how many writes a client hands in at once, at most
	ValueBytes int           // padding of a value, at most

	Ruin    bool // corruption may affect more members than the cluster can do without
	SetBack bool // wall clocks may show less at a start than at the one before
	Keeps   bool // state machines keep their state on their member's disk themselves
	Alone   Alone

	SessionClients int // clients with sessions
	Sessions       host.SessionLimits

	Leases Leases

	FaultEvery time.Duration // on average
	OnLeader   int           // of 100 faults, so many are aimed at the leader
	Drift      int64         // how far a member's clock goes too fast or too slow, in thousandths, at most
	Latency    time.Duration // of the network, at most
	LateMax    time.Duration // how late a late message is, at most
	LateCopies int           // of 1000 second copies of messages, so many are late
	Kinds      [MessageKinds]messageFaults
}

// Alone says when state machines that keep their state want no copy of it on their member: see host.SoleKeeper.
type Alone struct {
	Yes        bool
	From       time.Duration // since the run started
	StateBytes int64         // what they say to have
}

// Tick makes election timeouts and heartbeats as long as they are by default. All other times fit it: compared to
// an election, a disk is as quick here as a slow one is in reality.
const Tick = 100 * time.Millisecond

// setWorkload replaces what the seed has drawn for clients.
func (k *Knobs) setWorkload(name string) {
	switch name {
	case "writes":
		k.ReadPart, k.Fenced = 5, true
	case "reads":
		k.ReadPart, k.Labels = 95, true
	case "sessions":
		k.SessionClients, k.Clients = max(k.SessionClients, 6), 1
	case "idle":
		k.Clients, k.SessionClients, k.Think = 1, 0, 20*time.Second
	}
}

// messageFaults say to how many of 1000 messages of a kind something happens.
type messageFaults struct{ Lost, Duplicated, Late int }

// ElectionTimeout is the longest time for which a follower waits before it stands for election.
func (k *Knobs) ElectionTimeout() time.Duration {
	return 2 * time.Duration(k.Raft.ElectionTicks) * Tick
}

// HeartbeatTicks is the default interval of heartbeats.
func (k *Knobs) HeartbeatTicks() int { return max(1, k.Raft.ElectionTicks/10) }

func (k *Knobs) String() string {
	c := k.Raft
	return fmt.Sprintf("members %d and %d spare, %v, faults %v every %v (%d%% on the leader),"+
		" clocks off by %d of 1000, set back: %v; "+
		"election %d ticks, append %d, inflight %d, uncommitted %d, apply %d, cache %d,"+
		" segment %d, %d spares, pending %d bytes; compaction %+v, padding %d; "+
		"machines that keep their state: %v, alone: %v; leases %v;"+
		" clients %d, keys %d, think %v, %d%% to leaders, reads %d%%, burst %d, value %d bytes;"+
		" latency %v, late by %v, of 1000 messages %v, of 1000 copies %d late",
		k.Members, k.Spares, k.Duration, k.Faults, k.FaultEvery, k.OnLeader,
		k.Drift, k.SetBack,
		c.ElectionTicks, c.AppendBytesMax, c.InflightBytesMax, c.UncommittedBytesMax, c.ApplyBytesMax, c.CacheBytesMax,
		k.SegmentBytes, k.SpareSegments, k.PendingBytes, k.Compaction, k.Padding,
		k.Keeps, k.Alone, k.Leases,
		k.Clients, k.Keys, k.Think, k.ToLeaders, k.ReadPart, k.BurstMax, k.ValueBytes,
		k.Latency, k.LateMax, k.Kinds, k.LateCopies)
}

// Heartbeat is the interval of heartbeats by the leader's clock.
func (k *Knobs) Heartbeat() time.Duration { return time.Duration(k.HeartbeatTicks()) * Tick }
