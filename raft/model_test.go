package raft

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

var (
	exploreBound = flag.String("explore.bound", "",
		"other bounds for the models that TestModel runs, as in terms=3,crash=2,depth=0")
	exploreTime = flag.Duration("explore.time", 0, "stop a model after this time")
)

// inputNames maps the names in -explore.bound to input kinds.
var inputNames = map[string]inputKind{
	"crash": inputCrash, "campaign": inputCampaign, "timeout": inputTimeout, "patience": inputStickinessEnd,
	"heartbeat": inputHeartbeat, "quorumlost": inputQuorumLost, "propose": inputPropose, "read": inputRead,
	"transfer": inputTransfer, "transferend": inputTransferEnd, "change": inputChange, "compact": inputCompact,
	"remove": inputRemove, "hole": inputHole, "tail": inputLoseTail, "fetch": inputFetch,
	"wipe": inputWipe, "replace": inputReplace, "unreachable": inputUnreachable, "losestate": inputLoseState,
	"limit": inputLimit, "rejected": inputRejected,
}

// bounded returns m with other bounds.
func (m model) bounded(bounds string) (model, error) {
	for bound := range strings.SplitSeq(bounds, ",") {
		if bound == "" {
			continue
		}
		var n int
		name, value, _ := strings.Cut(bound, "=")
		if _, err := fmt.Sscan(value, &n); err != nil {
			return m, fmt.Errorf("-explore.bound: %q is not a name and a number: %w", bound, err)
		}
		kind, isInput := inputNames[name]
		switch {
		case isInput:
			m.max[kind] = n
		case name == "terms":
			m.terms = Term(n)
		case name == "duplicates":
			m.duplicates = n
		case name == "depth":
			m.depth = n
		case name == "disk" && n <= int(diskLies):
			m.disk = diskKind(n)
		default:
			return m, fmt.Errorf("-explore.bound: %q cannot be", bound)
		}
	}
	if int(m.terms)+m.max[inputTransfer]+m.max[inputChange] > modelTermsMax || m.max[inputRead] > modelReadsMax {
		return m, fmt.Errorf("-explore.bound: at most %d terms, of which a transfer and a change can take one each, "+
			"and %d reads", modelTermsMax, modelReadsMax)
	}
	return m, nil
}

var three = model{servers: 3, configuration: NewConfiguration(1, 2, 3), symmetric: []NodeID{1, 2, 3}}

// ranked is for models with several pre-candidates, whose rank depends on their IDs.
var ranked = model{servers: 3, configuration: three.configuration}

// bootstrapping starts without a record of any data directory.
var bootstrapping = model{
	servers: 3, incarnations: true, configuration: three.configuration, symmetric: three.symmetric,
}

var overtaking = model{servers: 3, configuration: three.configuration, symmetric: three.symmetric, overtaking: true}

// removal removes all voters but one. replacement does the same, and promotes a learner. In both, the new voters could
// commit without any of the others, which do not know that yet.
var (
	removal = model{
		servers: 3, incarnations: true, configuration: withIncarnations(NewConfiguration(1, 2, 3)),
		symmetric: []NodeID{2, 3},
		changes:   []Change{{Members: voters(1)}, {Members: voters(1, 2, 3)}},
	}
	replaced = model{
		servers: 3, incarnations: true, configuration: withIncarnations(NewConfiguration(1, 2), 3),
		changes: []Change{{Members: voters(2, 3)}, {Members: voters(1, 3)}},
	}
	replacement = model{
		servers: 4, incarnations: true, configuration: withIncarnations(NewConfiguration(1, 2, 3), 4),
		symmetric: []NodeID{2, 3},
		changes:   []Change{{Members: voters(1, 4)}},
	}
)

func voters(ids ...NodeID) []Member { return NewConfiguration(ids...).Members }

// withIncarnations returns c with learners added, and with all incarnations recorded.
func withIncarnations(c Configuration, learners ...NodeID) Configuration {
	for _, id := range learners {
		c.Members = append(c.Members, Member{ID: id, Suffrage: Learner, Target: Learner})
	}
	for i := range c.Members {
		c.Members[i].Incarnation = uint64(c.Members[i].ID)
	}
	return c
}

// models are the models that TestModel explores, with bounds small enough for a quick run.
var models = []struct {
	model
	name, bounds string
	prelude      []action
}{
	{model: three, name: "disks", bounds: "disk=0,terms=1,campaign=2,crash=1"},
	{model: three, name: "restarts", bounds: "disk=0,terms=2,campaign=2,crash=1,depth=14"},
	{model: three, name: "terms", bounds: "disk=1,terms=3,campaign=3,depth=13"},
	{model: three, name: "commands", bounds: "disk=1,terms=2,campaign=1,propose=2,depth=11", prelude: elected},
	{model: three, name: "copies", bounds: "disk=1,terms=2,campaign=1,propose=1,duplicates=2,depth=9",
		prelude: elected},
	{model: three, name: "reads", bounds: "disk=1,terms=2,campaign=1,propose=1,read=1,depth=10", prelude: elected},
	{model: three, name: "pipelined", bounds: "disk=1,terms=2,campaign=1,propose=1,read=2,depth=8", prelude: elected},
	{model: overtaking, name: "overtaking", bounds: "disk=1,terms=2,campaign=1,propose=1,read=1,depth=7",
		prelude: elected},
	{model: ranked, name: "timers", bounds: "disk=1,terms=2,timeout=2,depth=12"},
	{
		model: three, name: "handover", prelude: elected,
		bounds: "disk=1,terms=2,timeout=1,patience=2,quorumlost=1,heartbeat=1,transfer=1,transferend=1,depth=9",
	},
	{model: three, name: "snapshots", bounds: "disk=1,terms=2,campaign=1,propose=1,compact=1,heartbeat=1,depth=10",
		prelude: elected},
	{model: three, name: "compaction", bounds: "disk=0,terms=2,campaign=1,compact=2,propose=1,crash=1,depth=8",
		prelude: elected},
	{model: three, name: "removed", bounds: "disk=1,terms=3,campaign=2,propose=1,remove=2,depth=9", prelude: elected},
	{model: three, name: "holes", bounds: "disk=1,terms=2,campaign=1,propose=1,hole=2,fetch=1,depth=8",
		prelude: elected},
	{model: three, name: "tails", bounds: "disk=1,terms=2,campaign=1,propose=1,tail=2,fetch=1,depth=8",
		prelude: elected},
	{model: removal, name: "removal", bounds: "disk=1,terms=2,campaign=1,change=1,depth=11", prelude: elected},
	{model: replaced, name: "replaced", bounds: "disk=1,terms=2,campaign=1,change=1,depth=11", prelude: elected},
	{model: replacement, name: "replacement", bounds: "disk=1,terms=2,campaign=1,change=1,depth=11", prelude: elected},
	{model: three, name: "slow-repair", bounds: "disk=0,terms=2,campaign=1,tail=1,fetch=1,crash=1,depth=10",
		prelude: elected},
	{model: removal, name: "wiped", bounds: "disk=1,terms=2,campaign=1,wipe=1,replace=2,change=1,depth=9",
		prelude: elected},
	{model: removal, name: "slow-replace", bounds: "disk=0,terms=2,campaign=1,wipe=1,replace=1,crash=1,depth=10",
		prelude: elected},
	{model: bootstrapping, name: "bootstrap", bounds: "disk=1,terms=2,campaign=2,wipe=1,rejected=1,depth=11"},
	{model: three, name: "reports", bounds: "disk=1,propose=2,transfer=1,unreachable=1,losestate=1,limit=1,depth=6",
		prelude: elected},
}

// elected: n1 has become leader of term 1.
var elected = []action{{server: 1, input: input{inputCampaign, 0}}}

// TestModel explores every schedule of a few servers within bounds: see docs/internals/models.md.
//
// It does not catch the following faults when they are planted in the core. These violate nothing that it explores:
//
//   - A candidate counts its own vote before it is durable. Its vote requests still wait for the save.
//   - Votes are counted instead of voters. With three servers, one other vote is a quorum anyway.
//   - A delayed TimeoutNow makes a server campaign regardless of its log. Only leases depend on that check.
//   - No save starts when only the vote has changed. The vote is then withheld, and never sent.
//   - A committed joint configuration is rolled back. That is safe: a leader of an earlier term that has advanced to
//     the new voters can no longer commit or be elected, and one of a later term first needs a majority of the old
//     voters. TestCommittedJointConfigurationIsLeft covers the rule, which exists so that a committed change completes.
//
// These may need wider bounds, so other tests must cover them:
//
//   - A membership change starts, or a joint configuration is left, before the first commit of the term.
//   - A joint configuration is rolled back to the wrong half.
//   - A stale snapshot is installed, or a follower acknowledges more than the snapshot contains.
//   - Saves that a snapshot has superseded count as durable.
func TestModel(t *testing.T) {
	long.Sweep(t)
	for _, of := range models {
		t.Run(of.name, func(t *testing.T) {
			bounds := of.bounds + "," + *exploreBound
			m, err := of.model.bounded(bounds)
			if err != nil {
				t.Fatal(err)
			}
			m.name, m.prelude = of.name, of.prelude
			start := time.Now()
			var until time.Time
			if *exploreTime > 0 {
				until = start.Add(*exploreTime)
			}
			x := explore(m, until)
			t.Logf("%s\n%v, in %v", bounds, x, time.Since(start).Round(time.Millisecond))
			if x.broken != "" {
				t.Fatalf("the shortest schedule:\n%s", x.counterexample())
			}
			if unused := x.unusedInputs(); len(unused) > 0 && *exploreBound == "" {
				t.Errorf("the steps %q never have an effect: widen the bounds", unused)
			}
			if why := x.checkDead(); why != "" {
				t.Error(why)
			}
		})
	}
}

// TestModelSeesADiskThatLies: a host reports a save as durable before it is. The explorer finds the violation, and
// prints the shortest counterexample.
func TestModelSeesADiskThatLies(t *testing.T) {
	for bounds, want := range map[string]string{
		"disk=2,terms=1,campaign=2,crash=1":           "S7 one vote a term", // it forgets its vote
		"disk=2,terms=1,campaign=1,propose=1,depth=9": "S6 committed is durable",
	} {
		m, err := three.bounded(bounds)
		if err != nil {
			t.Fatal(err)
		}
		x := explore(m, time.Time{})
		if !strings.Contains(x.broken, want) || !strings.Contains(x.counterexample(), x.broken) {
			t.Errorf("%s: found %q, want %q", bounds, x.broken, want)
		}
	}
}

// TestModelFolds: symmetry reduction loses no state. Exploring all states and then reducing them gives the same set as
// exploring with the reduction.
func TestModelFolds(t *testing.T) {
	m, err := three.bounded("disk=1,terms=2,campaign=2,depth=11")
	if err != nil {
		t.Fatal(err)
	}
	folds := explore(m, time.Time{})
	all := &explorer{model: m.prepare(), folded: map[uint64]struct{}{}}
	all.run(time.Time{})
	if len(all.folded) != len(folds.states) || len(all.states) < 5*len(folds.states) {
		t.Errorf("of %d states there are %d but for their names; %d were explored",
			len(all.states), len(all.folded), len(folds.states))
	}
}
