package plan

import (
	"time"

	"github.com/balsa-raft/balsa/host"
)

// simple is a set of ways in which a run is made easier to read: Options.Without names them. Everything is drawn
// as before and then replaced, so the run is otherwise as like that of its seed as can be.
type simple uint32

// simples are these ways. Each has a name, and puts something simple in place of what the seed has decided.
var simples = []struct {
	name, meaning string
	make          func(k *Knobs)
}{
	{"bursts", "clients submit one write at a time", func(k *Knobs) { k.BurstMax = 1 }},
	{"values", "commands are as short as possible", func(k *Knobs) { k.ValueBytes = 0 }},
	{"keys", "there is one register", func(k *Knobs) { k.Keys = 1 }},
	{"reads", "clients only write", func(k *Knobs) { k.ReadPart = 0 }},
	{"sessions", "no client has a session", func(k *Knobs) { k.SessionClients = 0 }},
	// With default limits nothing is compacted in so short a run.
	{"snapshots", "no log is long enough for a snapshot", func(k *Knobs) {
		k.Compaction, k.Padding = host.CompactionOptions{}, 0
	}},
	{"journals", "no state machine persists its own state", func(k *Knobs) { k.Keeps = false }},
	{"limits", "batch, queue and file limits have their defaults", (*Knobs).withoutLimits},
	{"latency", "messages are fast, unless delayed by a fault", func(k *Knobs) {
		k.Latency = 5 * time.Millisecond
	}},
	{"lateness", "message delays are short, and duplicates are not delayed", func(k *Knobs) {
		k.LateMax, k.LateCopies = min(k.LateMax, k.ElectionTimeout()/4), 0
	}},
	{"elections", "election timeouts have their default", func(k *Knobs) { k.Raft.ElectionTicks = 10 }},
	{"leases", "reads are linearizable and confirmed by a quorum", func(k *Knobs) {
		k.Leases = Leases{Weights: [Levels]int{1}}
	}},
	{"priorities", "no member is preferred as leader", func(k *Knobs) {
		for i := range k.Raft.Configuration.Members {
			k.Raft.Configuration.Members[i].Priority = 0
		}
	}},
	{"spares", "there are no spare servers", func(k *Knobs) { k.Spares = 0 }},
	{"drift", "clocks do not drift and are not set back", func(k *Knobs) {
		k.Drift, k.SetBack = 0, false
	}},
}

// Calm leaves next to nothing to the seed, for people who look at a cluster and do with it what they like: nothing
// goes wrong, nobody writes, and there are two servers to add.
func (k *Knobs) Calm() {
	k.simplify(allSimple)
	k.Drawn, k.Faults = FaultNone, FaultNone
	k.Clients, k.Spares = 0, 2
	k.Raft.ElectionTicks = 20
	k.Raft.AppendBytesMax = 1 // an entry a message
}

func (k *Knobs) withoutLimits() {
	k.Raft.AppendBytesMax, k.Raft.InflightBytesMax, k.Raft.UncommittedBytesMax = 0, 0, 0
	k.Raft.ApplyBytesMax, k.Raft.CacheBytesMax = 0, 0
	k.SegmentBytes, k.PendingBytes = 128<<10, 0
	k.Sessions = host.SessionLimits{}
}

// allSimple are all ways together, which have the name simpleAll.
var allSimple = simple(1)<<len(simples) - 1

const simpleAll = "simple"

// simpleOf returns the set with the one way, or all, that has a name.
func simpleOf(name string) (simple, bool) {
	if name == simpleAll {
		return allSimple, true
	}
	for i := range simples {
		if simples[i].name == name {
			return 1 << i, true
		}
	}
	return 0, false
}

func (s simple) names() (names []string) {
	if s == allSimple {
		return []string{simpleAll}
	}
	return s.each()
}

func (s simple) each() (names []string) {
	for i := range simples {
		if s&(1<<i) != 0 {
			names = append(names, simples[i].name)
		}
	}
	return names
}

// simplify puts something simple in place of what the seed has decided, in each way of the set.
func (k *Knobs) simplify(s simple) {
	for i := range simples {
		if s&(1<<i) != 0 {
			simples[i].make(k)
		}
	}
}

// SimpleNames are the names and meanings of what can be simpler than a seed has it, as ParseDecisions takes them.
func SimpleNames() (all []Name) {
	for i := range simples {
		all = append(all, Name{simples[i].name, simples[i].meaning})
	}
	return append(all, Name{simpleAll, "all of these"})
}
