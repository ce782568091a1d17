package raft_test

import (
	"fmt"
	"log"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// storage is what survives a restart. A real one writes to a disk, and syncs before save returns.
type storage struct {
	hardState raft.HardState
	entries   []raft.Entry // entries[0] has index 1, because this example never compacts its log
	starts    uint64
}

func (s *storage) save(save *raft.Save) {
	s.hardState = save.HardState
	if len(save.Entries) > 0 {
		// The new entries replace those from their first index on, which an earlier leader never committed.
		s.entries = append(s.entries[:save.Entries[0].Index-1], save.Entries...)
	}
}

// load returns a copy, because a later save may overwrite s.entries. A real storage stops at about l.MaxBytes.
func (s *storage) load(l raft.Load) []raft.Entry {
	return slices.Clone(s.entries[l.From-1 : l.To])
}

// logState summarizes the log for raft.New. The core requests the entries themselves when it needs them.
func (s *storage) logState() raft.LogState {
	state := raft.LogState{HardState: s.hardState, First: 1, Last: raft.Index(len(s.entries))}
	for i, e := range s.entries {
		if i == 0 || e.Term != s.entries[i-1].Term {
			state.Runs = append(state.Runs, raft.TermRun{Term: e.Term, First: e.Index})
		}
		if e.Type == raft.EntryConfiguration {
			c, err := raft.DecodeConfiguration(e.Data)
			check(err)
			state.Configurations = append(state.Configurations, raft.ConfigurationAt{Index: e.Index, Configuration: c})
		}
	}
	return state
}

// server is a running core, its storage and its state machine.
type server struct {
	id      raft.NodeID
	core    *raft.Raft
	storage *storage
	applied []string // the state machine; a restart rebuilds it from the log
}

// start starts a server, for the first time or after a crash.
func start(id raft.NodeID, s *storage) *server {
	s.starts++
	core, err := raft.New(raft.Config{
		ID:            id,
		Configuration: raft.NewConfiguration(1, 2, 3),
		Epoch:         s.starts << 40, // larger than every request number of the earlier runs
		Rand:          rand.New(rand.NewPCG(uint64(id), s.starts)),
	}, s.logState())
	check(err)
	return &server{id: id, core: core, storage: s}
}

// carryOutEffects does what the core has asked for since the last call. A real server does it concurrently.
func (s *server) carryOutEffects(n *network) {
	e := s.core.Effects()
	for _, envelope := range e.Messages {
		n.inFlight = append(n.inFlight, packet{s.id, envelope})
	}
	for _, l := range e.Load {
		s.core.Loaded(l, s.storage.load(l))
	}
	if e.Save != nil {
		s.storage.save(e.Save)
		s.core.Persisted(e.Save.Seq)
	}
	for _, entry := range e.Apply {
		if entry.Type == raft.EntryCommand {
			s.applied = append(s.applied, string(entry.Data))
		}
		s.core.Applied(entry.Index)
	}
}

// network connects the running servers. It drops the messages to the others.
type network struct {
	servers  [4]*server // by ID; nil while a server is down
	inFlight []packet
}

type packet struct {
	from raft.NodeID
	raft.Envelope
}

// run advances the time. A real server calls Tick from a timer, for example every 10 ms.
func (n *network) run(ticks int) {
	for range ticks {
		for _, p := range n.inFlight {
			if s := n.servers[p.To]; s != nil {
				check(s.core.Receive(p.from, p.Message))
			}
		}
		n.inFlight = nil
		for _, s := range n.servers {
			if s != nil {
				s.core.Tick()
				s.carryOutEffects(n)
			}
		}
	}
}

// propose proposes a command at a server, which forwards it if it does not lead. A real program retries after an error,
// and waits for the command to be applied.
func (s *server) propose(id uint64, command string) {
	_, err := s.core.Propose(raft.Proposal{ID: id, Data: []byte(command)})
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// This program drives three cores with its own storage, network and clock. The leader crashes, the others elect a new
// one, and the old leader restarts from its storage.
func Example() {
	const election = 500 // ticks; five election timeouts are enough here
	var n network
	for id := raft.NodeID(1); id <= 3; id++ {
		n.servers[id] = start(id, &storage{})
	}
	n.run(election)
	n.servers[1].propose(1, "first")
	n.run(20)

	leader := n.servers[n.servers[1].core.Leader()]
	n.servers[leader.id] = nil
	n.run(election)
	survivor := n.servers[leader.id%3+1]
	survivor.propose(2, "second")
	n.run(20)
	fmt.Println("the leader crashed with", leader.applied)

	n.servers[leader.id] = start(leader.id, leader.storage)
	fmt.Println("it restarted in its old term:", n.servers[leader.id].core.Term() == leader.core.Term())
	n.run(election)
	for _, s := range n.servers[1:] {
		fmt.Println("server", s.id, "has", s.applied)
	}
	// Output:
	// the leader crashed with [first]
	// it restarted in its old term: true
	// server 1 has [first second]
	// server 2 has [first second]
	// server 3 has [first second]
}
