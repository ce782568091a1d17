package plan

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// Knobs are the parameters that a seed determines before the run starts. Limits are often tiny, so that they are hit
// all the time.
type Knobs struct {
	Members  int // initial members
	Spares   int // other servers, which can become members
	Duration time.Duration
	Drawn    Faults // kinds of faults, from the seed or the options
	Faults   Faults // Drawn, minus the omitted ones

	Groups       int           // initial groups besides the first
	OperateEvery time.Duration // mean interval between operations on those groups

	Archive bool // the members back up to an object store
	Labels  bool // the members have names, and membership changes update their data
	Fenced  bool // half of the plain writes are only for the leader of the current or previous term

	AutoTransfer bool // as in host.Config

	RemovalEvery  time.Duration // mean interval at which a host removes and rejoins the group; 0: never
	QuiesceAfter  time.Duration // as in host.Config
	Raft          raft.Config   // without ID, Epoch and Rand, which the host sets
	SegmentBytes  int64
	SpareSegments int
	PendingBytes  int
	Compaction    host.CompactionOptions
	Padding       int // of a snapshot, in units of 9 bytes

	Clients    int
	Keys       int
	Think      time.Duration // maximum pause between two operations of a client
	ToLeaders  int           // percentage of operations sent to a member that claims to lead
	ReadPart   int           // percentage of operations that are reads
	BurstMax   int           // maximum number of writes that a client submits at once
	ValueBytes int           // maximum padding of a value

	Ruin    bool // corruption may affect more members than the cluster tolerates
	SetBack bool // wall clocks may be set back across a restart
	Keeps   bool // state machines are durable, on their member's disk
	Alone   Alone

	SessionClients int // clients with sessions
	Sessions       host.SessionLimits

	Leases Leases

	FaultEvery time.Duration // mean interval between faults
	OnLeader   int           // percentage of faults that target the leader
	Drift      int64         // maximum clock drift, in thousandths
	Latency    time.Duration // maximum network latency
	LateMax    time.Duration // maximum delay of a delayed message
	LateCopies int           // delayed duplicates, per 1000 duplicates
	// Kinds has the fields Lost, Duplicated and Late for each kind of message: its faults per 1000 messages.
	Kinds [MessageKinds]messageFaults
}

// Alone says when durable state machines have KeepsAlone, and so need no full snapshots.
type Alone struct {
	Yes        bool
	From       time.Duration // since the run started
	StateBytes int64         // the state size that they report
}

// Tick gives election timeouts and heartbeats their default lengths. All other durations are scaled to it: relative to
// an election, a simulated disk is as fast as a slow real one.
const Tick = 100 * time.Millisecond

// setWorkload overrides the client parameters that the seed has drawn.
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

// messageFaults are the fault rates of one kind of message, per 1000 messages.
type messageFaults struct{ Lost, Duplicated, Late int }

// ElectionTimeout is the longest time that a follower waits before it campaigns.
func (k *Knobs) ElectionTimeout() time.Duration {
	return 2 * time.Duration(k.Raft.ElectionTicks) * Tick
}

// HeartbeatTicks is the default heartbeat interval.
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

// Heartbeat is the heartbeat interval on the leader's clock.
func (k *Knobs) Heartbeat() time.Duration { return time.Duration(k.HeartbeatTicks()) * Tick }
