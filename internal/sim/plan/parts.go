package plan

import (
	"maps"
	"slices"
)

// The parts of a run that shrinking omits one by one. Each part is a set of decisions.

// AlsoWithout returns o with these parts omitted, too.
func AlsoWithout(o Options, parts ...Decisions) Options {
	o.Without = o.Without.clone()
	for _, p := range parts {
		o.Without.join(p)
	}
	return o
}

// PartsOfFaults returns a part for each kind of fault in fs.
func PartsOfFaults(fs Faults) (parts []Decisions) {
	for i := range KindsOfFaults {
		if fs.Has(1 << i) {
			parts = append(parts, Decisions{faults: 1 << i})
		}
	}
	return parts
}

// Simplest is the set of all simplifications.
var Simplest = Decisions{simple: allSimple}

// PartsNotSimple returns a part for each simplification that o does not apply yet.
func PartsNotSimple(o Options) (parts []Decisions) {
	for i := range simplifications {
		if o.Without.simple&(1<<i) == 0 {
			parts = append(parts, Decisions{simple: 1 << i})
		}
	}
	return parts
}

// PartsOfMessageFaults returns a part for each message fault and kind of message that o still allows, if the run has
// the faults fs.
func PartsOfMessageFaults(o Options, fs Faults) (parts []Decisions) {
	for _, m := range allMessageFaults() {
		if fs.Has(m.fault) && !o.Without.messageFaults[m] {
			parts = append(parts, Decisions{messageFaults: messageFaultsLeftOut{m: true}})
		}
	}
	return parts
}

// PartCalls is the extra calls around elections, crashes and partitions.
var PartCalls = Decisions{calls: true}

// LeavesOutCalls reports whether o omits PartCalls.
func LeavesOutCalls(o *Options) bool { return o.Without.calls }

// PartsOfClients returns a part for each client that has one of these turns.
func PartsOfClients(turns []Decision) (parts []Decisions) {
	clients := make(map[int]bool)
	for _, d := range turns {
		clients[d.Source] = true
	}
	for _, client := range slices.Sorted(maps.Keys(clients)) {
		parts = append(parts, Decisions{clients: map[int]bool{client: true}})
	}
	return parts
}

// PartsOf returns a part for each decision.
func PartsOf(ds []Decision) (parts []Decisions) {
	for _, d := range ds {
		parts = append(parts, SetOf(d))
	}
	return parts
}

// SetOf is the set of these decisions.
func SetOf(ds ...Decision) (set Decisions) {
	for _, d := range ds {
		set.addDecision(d)
	}
	return set
}

// SortDecisions splits decisions into their three categories.
func SortDecisions(ds []Decision) (faults, turns, messageFaults []Decision) {
	for _, d := range ds {
		switch {
		case IsMessageFault(d):
			messageFaults = append(messageFaults, d)
		case d.Source < 0:
			faults = append(faults, d)
		default:
			turns = append(turns, d)
		}
	}
	return faults, turns, messageFaults
}

// WithoutIdle returns o without the omissions that have no effect, because the run has only the faults fs.
func WithoutIdle(o Options, fs Faults) Options {
	o.Without = o.Without.clone()
	maps.DeleteFunc(o.Without.messageFaults, func(m messageFaultOf, _ bool) bool { return !fs.Has(m.fault) })
	return o
}

// OnlyWith returns o with a list of the decisions that happen, instead of a list of those that are omitted.
func OnlyWith(o Options, kept []Decision) Options {
	messages := o.Without.messages
	o.Without.clients, o.Without.decisions = nil, nil
	o.Only = o.Only.clone()
	for _, d := range kept {
		if !IsMessageFault(d) || messages {
			o.Only.addDecision(d)
		}
	}
	o.Only.nothing = len(o.Only.decisions) == 0
	return o
}

func (o Decisions) clone() Decisions {
	o.clients, o.decisions = maps.Clone(o.clients), maps.Clone(o.decisions)
	o.messageFaults = maps.Clone(o.messageFaults)
	return o
}

func (o *Decisions) join(more Decisions) {
	o.faults |= more.faults
	o.simple |= more.simple
	o.nothing = o.nothing || more.nothing
	o.calls = o.calls || more.calls
	for m := range more.messageFaults {
		o.addMessageFault(m)
	}
	for client := range more.clients {
		o.addClient(client)
	}
	for d := range more.decisions {
		o.addDecision(d)
	}
}
