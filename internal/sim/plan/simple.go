package plan

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
)

// simple is a set of simplifications, which make a run easier to read: Options.Without names them. All values are drawn
// as usual and then overridden, so the run otherwise stays as close to the seed's as possible.
type simple uint32

// simplifications lists them. Each has a name, and replaces one of the seed's choices with a simple one.
var simplifications = []struct {
	name, meaning string
	apply         func(k *Knobs)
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

// Calm configures a run for interactive use, and leaves almost nothing to the seed: no faults, no clients, and two
// spare servers.
func (k *Knobs) Calm() {
	k.simplify(allSimple)
	k.Drawn, k.Faults = FaultNone, FaultNone
	k.Clients, k.Spares = 0, 2
	k.Raft.ElectionTicks = 20
	k.Raft.AppendBytesMax = 1 // one entry per message
}

func (k *Knobs) withoutLimits() {
	k.Raft.AppendBytesMax, k.Raft.InflightBytesMax, k.Raft.UncommittedBytesMax = 0, 0, 0
	k.Raft.ApplyBytesMax, k.Raft.CacheBytesMax = 0, 0
	k.SegmentBytes, k.PendingBytes = 128<<10, 0
	k.Sessions = host.SessionLimits{}
}

// allSimple is the set of all simplifications. Its name is simpleAll.
var allSimple = simple(1)<<len(simplifications) - 1

const simpleAll = "simple"

// simpleOf returns the set of simplifications with this name.
func simpleOf(name string) (simple, bool) {
	if name == simpleAll {
		return allSimple, true
	}
	for i := range simplifications {
		if simplifications[i].name == name {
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
	for i := range simplifications {
		if s&(1<<i) != 0 {
			names = append(names, simplifications[i].name)
		}
	}
	return names
}

// simplify applies the simplifications in s.
func (k *Knobs) simplify(s simple) {
	for i := range simplifications {
		if s&(1<<i) != 0 {
			simplifications[i].apply(k)
		}
	}
}

// SimpleNames are the names and meanings of the simplifications that ParseDecisions accepts.
func SimpleNames() (all []Name) {
	for i := range simplifications {
		all = append(all, Name{simplifications[i].name, simplifications[i].meaning})
	}
	return append(all, Name{simpleAll, "all of these"})
}
