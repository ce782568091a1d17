package raft

import (
	"encoding/binary"
	"hash/maphash"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// State keys: two states with the same key have the same future. Symmetric members are interchangeable, so a state has
// a hash for each permutation of their names, and the smallest is its key. With this symmetry reduction, a state of n1,
// n2, n3 is explored once instead of six times.

// naming is a permutation of member IDs: naming[id] is the new name of id.
type naming []NodeID

// namings returns all permutations of n members that rename only the symmetric ones, starting with the identity.
func namings(n int, symmetric []NodeID) (all []naming) {
	names := make(naming, n+1)
	for i := range names {
		names[i] = NodeID(i)
	}
	var permute func(from int)
	permute = func(from int) {
		if from >= len(symmetric) {
			all = append(all, slices.Clone(names))
			return
		}
		for i := from; i < len(symmetric); i++ {
			a, b := symmetric[from], symmetric[i]
			names[a], names[b] = names[b], names[a]
			permute(from + 1)
			names[a], names[b] = names[b], names[a]
		}
	}
	permute(0)
	return all
}

// keySeed is the same for the whole process: keys are compared and never shown.
var keySeed = maphash.MakeSeed()

// encoder serializes the parts of a key, under one naming.
type encoder struct {
	b     []byte
	names naming
}

func (e *encoder) hash() uint64    { return maphash.Bytes(keySeed, e.b) }
func (e *encoder) number(v uint64) { e.b = binary.AppendUvarint(e.b, v) }
func (e *encoder) index(i Index)   { e.number(uint64(i)) }
func (e *encoder) term(t Term)     { e.number(uint64(t)) }
func (e *encoder) id(id NodeID)    { e.number(uint64(e.names[id])) }

// disk encodes the durable state and the in-flight saves.
func (e *encoder) disk(d *disk) {
	e.state(d.hardState)
	e.entries(d.log)
	e.index(d.first)
	e.entries(d.snapshot)
	e.lostLog(&d.lostLog)
	e.number(uint64(len(d.saves)))
	for _, s := range d.saves {
		e.state(s.HardState)
		e.entries(s.Entries)
		e.index(s.First)
		e.flags(s.Reset)
	}
}

func (e *encoder) lostLog(f *Former) {
	e.index(f.LastIndex)
	e.term(f.LastTerm)
	e.configuration(f.Members)
}

func (e *encoder) state(h HardState) { e.term(h.CurrentTerm); e.id(h.VotedFor) }

func (e *encoder) flags(flags ...bool) {
	var b byte
	for i, f := range flags {
		if f {
			b |= 1 << i
		}
	}
	e.b = append(e.b, b)
}

func (e *encoder) set(ids map[NodeID]bool) {
	var b byte
	for id := range e.names {
		if ids[NodeID(id)] {
			b |= 1 << e.names[id]
		}
	}
	e.b = append(e.b, b)
}

// inOrder calls f for all members, in the order of the names that they have here.
func (e *encoder) inOrder(f func(NodeID)) {
	for name := 1; name < len(e.names); name++ {
		f(NodeID(slices.Index(e.names, NodeID(name))))
	}
}

func (e *encoder) entries(es []Entry) {
	e.number(uint64(len(es)))
	for i := range es {
		e.entry(es[i])
	}
}

// entry encodes an entry. The data of a command is its proposer's ID.
func (e *encoder) entry(entry Entry) {
	e.number(uint64(entry.Type))
	e.term(entry.Term)
	e.index(entry.Index)
	switch entry.Type {
	case EntryCommand:
		e.id(NodeID(entry.Data[0]))
	case EntryConfiguration:
		e.configuration(decoded(entry).Configuration)
	}
}

func (e *encoder) configuration(c Configuration) {
	e.number(c.Change)
	e.flags(c.Forced, c.Apart)
	e.inOrder(func(id NodeID) {
		m, _ := c.Member(id)
		e.b = append(e.b, byte(m.Suffrage)|byte(m.Old)<<2|byte(m.Target)<<4, m.Priority)
		e.id(NodeID(m.Incarnation % secondDirectory))
		e.flags(m.Incarnation > secondDirectory)
	})
}

func (e *encoder) envelope(v Envelope) {
	e.id(v.To)
	e.message(v.Message)
}

func (e *encoder) message(m Message) {
	e.term(termOf(m))
	switch m := m.(type) {
	case RequestVote:
		e.b = append(e.b, 'v')
		e.index(m.LastLogIndex)
		e.term(m.LastLogTerm)
		e.flags(m.PreVote, m.Transfer) // CandidateID is the sender: see validate
	case RequestVoteReply:
		e.b = append(e.b, 'V')
		e.flags(m.VoteGranted, m.PreVote, m.Founded)
		e.index(m.Stranger)
	case AppendEntries:
		e.b = append(e.b, 'a')
		e.index(m.PrevLogIndex)
		e.term(m.PrevLogTerm)
		e.entries(m.Entries)
		e.index(m.LeaderCommit)
		e.number(m.ReadSeq)
	case AppendEntriesReply:
		e.b = append(e.b, 'A')
		e.flags(m.Success)
		e.index(m.MatchIndex)
		e.index(m.PrevLogIndex)
		e.term(m.ConflictTerm)
		e.index(m.ConflictIndex)
		e.number(m.ReadSeq)
		e.number(uint64(m.Promise))
		e.machineReport(m.CommandVersion != 0, m.LacksState, m.Applied)
	case InstallSnapshot:
		e.b = append(e.b, 's')
		e.index(m.LastIncludedIndex) // the rest is the snapshot's: see explorer.post
	case Repair:
		e.b = append(e.b, 'f')
		e.number(m.Epoch)
		e.term(m.LedTerm)
		e.index(m.LedIndex)
		e.index(m.PrevLogIndex)
		e.term(m.PrevLogTerm)
		e.entries(m.Entries)
	case TimeoutNow:
		e.b = append(e.b, 't')
		e.index(m.LastLogIndex)
	case ReadIndex:
		e.b = append(e.b, 'r')
		e.number(m.Seq)
		e.flags(m.Lease)
	case ReadIndexReply:
		e.b = append(e.b, 'R')
		e.number(m.Seq)
		e.index(m.Index)
	default:
		violate("model", "no model sends %T", m)
	}
}

func (e *encoder) machineReport(reports, lacksState bool, applied Index) {
	e.flags(reports, lacksState)
	e.index(applied)
}

// core encodes everything that a core's future behavior depends on. log is its whole log, of which the core keeps only
// a part in memory.
func (e *encoder) core(r *Raft, log []Entry) {
	e.term(r.currentTerm)
	e.id(r.votedFor)
	e.number(uint64(r.role))
	e.id(r.leader)
	e.index(r.commitIndex)
	e.index(r.lastApplied)
	e.index(r.commitDue)
	e.index(r.applying)
	e.number(r.applyingBytes)
	e.entries(log)
	e.index(r.log.first)
	e.term(r.log.baseTerm)
	e.index(r.log.cache.first)
	e.set(r.votesGranted)
	e.set(r.votesDenied)
	e.number(uint64(r.heartbeatElapsed))
	if r.config.Incarnation != 0 && r.reportedCommit > r.commitIndex { // otherwise it has no effect
		e.b = append(e.b, byte(r.reportedCommit))
	}
	e.flags(r.bootstrapped, r.machine.lost, r.config.UncommittedBytesMax == 1)
	e.lostLog(&r.lostLog)
	e.term(r.ledTerm)
	e.flags(r.rivals.deferredFor == r.currentTerm+1)
	e.flags(r.votesGranted != nil, r.votesDenied != nil, r.leaderUnreachable, r.applyLoading,
		r.electionElapsed >= r.config.ElectionTicks)
	e.peers(r)
	e.durability(r)
	e.index(r.ack.match)
	e.index(r.ack.prev)
	e.number(r.ack.readSeq)
	e.flags(r.ack.pending, r.ack.silent)
	e.reads(&r.reads)
	e.index(r.proposals.termFirst)
	e.number(r.proposals.uncommitted)
	e.index(r.proposals.released)
	e.id(r.transfer.to)
	e.flags(r.transfer.timeoutNowSent, r.transfer.stepsDown, r.transfer.anyTarget, r.transfer.awaitsCommit)
	e.index(r.lease.timeoutNowAt)
	e.number(r.forwards.lastStream)
	e.term(r.inflow.forgotten)
	e.number(uint64(r.preference.count))
	e.number(uint64(r.stalls.count))
	e.number(uint64(len(r.members.configurations)))
	for _, c := range r.members.configurations {
		e.index(c.Index)
		e.configuration(c.Configuration)
	}
	e.inOrder(func(id NodeID) { e.id(NodeID(r.members.incarnations[id])) })
}

// aged encodes whether an election timeout has passed since tick since. A model depends on nothing more precise.
func (e *encoder) aged(r *Raft, since uint64) {
	e.flags(r.ticks-since >= uint64(r.config.ElectionTicks))
}

func (e *encoder) peers(r *Raft) {
	e.inOrder(func(id NodeID) {
		p := r.peer(id)
		e.flags(p != nil)
		if p == nil {
			return
		}
		e.index(p.nextIndex)
		e.index(p.matchIndex)
		e.flags(p.probing, p.probeSent, p.loading, p.snapshot, p.heartbeatDue, p.heard, p.caughtUp)
		e.flags(p.unreachable, p.tried)
		e.number(uint64(len(p.inflight)))
		for _, f := range p.inflight {
			e.index(f.last)
			e.number(f.bytes)
		}
		e.number(p.inflightBytes)
		e.index(p.commitSent)
		e.index(max(p.awaited, p.commitSent)) // once the commit index is sent, awaited no longer matters
		e.number(p.readSeqSent)
		e.number(p.readSeq)
		e.aged(r, p.heardAt)
		e.index(p.roundEnd)
		e.aged(r, p.roundStartedAt)
		e.index(p.removedBy)
		e.number(p.doubt.round)
		e.index(p.doubt.match)
		e.number(p.since)
		e.machineReport(p.machine.hasReported(), p.machine.lacksState, p.machine.applied)
	})
}

func (e *encoder) durability(r *Raft) {
	d := &r.disk
	e.state(d.handedState)
	e.index(d.lastHanded)
	e.index(d.index)
	e.state(d.term)
	e.index(d.first)
	e.flags(d.reset, d.stallReported)
	e.number(uint64(len(d.saves)))
	for _, s := range d.saves {
		e.number(d.seq - s.seq) // it does not matter how many saves there were before
		e.state(s.hardState)
		e.index(s.last)
		e.aged(r, s.since)
	}
	e.number(uint64(len(d.withheld)))
	for _, w := range d.withheld {
		e.number(d.seq - w.seq)
		e.envelope(w.Envelope)
	}
}

func (e *encoder) reads(s *reads) {
	for _, queue := range [][]read{s.early, s.next, s.current} {
		e.number(uint64(len(queue)))
		for _, rd := range queue {
			e.id(rd.from)
			e.number(rd.seq)
			e.number(uint64(rd.id))
		}
	}
	e.number(s.number)
	e.index(s.index)
	e.number(s.round)
	e.number(s.roundForAll)
	for _, queue := range [][]ReadID{s.waiting, s.asked} {
		e.number(uint64(len(queue)))
		for _, id := range queue {
			e.number(uint64(id))
		}
	}
	e.flags(s.strict, s.lease)
	e.number(s.lastSeq)
	e.number(s.strictSeq)
	e.number(uint64(len(s.earlier)))
	for _, b := range s.earlier {
		e.number(b.number)
		e.number(uint64(b.end))
		e.index(b.index)
	}
}

// notInKey lists the field paths that a core's behavior in a model does not depend on, each with the reason. A path
// covers everything below it.
var notInKey = map[string]string{
	".config":   "it is the same for all that are alike",
	".scratch":  "it is written before it is read",
	".effects":  "they are drained after every input",
	".previous": "it is the state itself after effects were drained: asserted by replica.check",
	".log.last": "of the log: asserted", ".log.runs": "of the log: asserted",
	".log.cache.blocks": "of the log: asserted", ".log.cache.bytes": "of the log: asserted",
	".log.cache.filled": "nobody sees where a block ends",
	".ticks":            "times count from here", ".ledSince": "no model asks for how long",
	".electionElapsed": "but for being over", ".electionTimeout": "a model says when it is over",
	".peers[].id": "peers are in the order of names", ".peers[].steadySince": "without priorities nobody asks",
	".peers[].promised": "no leases", ".lease.now": "no leases", ".lease.clockKnown": "no leases",
	".lease.promised": "no leases", ".lease.rounds": "no leases",
	".disk.seq": "seqs count from here", ".disk.saves[].seq": "relative to disk.seq",
	".disk.withheld[].seq":    "relative to disk.seq",
	".peers[].heardAt":        "but for being an election timeout ago",
	".peers[].roundStartedAt": "but for being an election timeout ago",
	".disk.saves[].since":     "but for being an election timeout ago",
	".peers[].removedSince":   "it is compared with more timeouts than a model lets pass",
	".reads.askedAt":          "no model repeats requests for reads", ".transfer.since": "a model says when it is over",
	".started": "only with Config.FirstLeader", ".transfer.targetSince": "a model says when it is over",
	".quiescence": "no model quiesces", ".peers[].watched": "no model quiesces", ".peers[].gone": "no model quiesces",
	".peers[].quiesced": "no model quiesces", ".members.steady": "of the configuration: asserted",
	".peers[].entriesAt": "with a heartbeat in each tick none is left out",
	".rejectedChanges":   "nobody passes a change on", ".preference.last": "without priorities nobody asks",
	".machine":                       "but for lost state: no model takes time to restore or has versions",
	".peers[].machine.version":       "but for being zero",
	".peers[].machine.lastRoundSlow": "only for Change.Ready and the choice of a successor, which any may be",
	".peers[].machine.roundEnd":      "as lastRoundSlow", ".peers[].machine.roundStarted": "as lastRoundSlow",
	".rivals":            "but for having deferred in this term, it only sets electionTimeout",
	".placement":         "it only decides when a transfer starts, which a model may do at any time",
	".peers[].placement": "as placement", ".yields": "as placement", ".fallbacks": "as placement",
	".stalls.last":   "no model waits so long",
	".forwards.term": "nobody forwards: asserted", ".forwards.stream": "asserted", ".forwards.lastSeq": "asserted",
	".peers[].loaded":  "as catchUp",
	".forwards.probes": "asserted", ".peers[].catchUp": "no model's log fills the smallest window",
	".roundTrip": "no model repeats requests", ".reads.askedFirstAt": "no model repeats requests",
	".forwards.unacknowledged": "asserted", ".forwards.bytes": "asserted", ".forwards.sent": "asserted",
	".forwards.probing": "asserted", ".forwards.askedAt": "asserted", ".forwards.wait": "asserted",
	".inflow.streams":                   "asserted",
	".members.quorum":                   "of members.configurations: asserted",
	".disk.withheld[].Envelope.Message": "written by message",
	".members.configurations[].Configuration.Members[].Address": "no model has any",
	".members.configurations[].Configuration.Members[].Name":    "no model has any",
	".members.configurations[].Configuration.Members[].Data":    "no model has any",
	".lostLog.Members.Members[].Address":                        "no model has any",
	".lostLog.Members.Members[].Name":                           "no model has any",
	".lostLog.Members.Members[].Data":                           "no model has any",
}

// TestKeyHasEverything fails when the core gains a field that the state key omits. Different states could then have the
// same key.
func TestKeyHasEverything(t *testing.T) {
	key := func(r *Raft) uint64 {
		e := encoder{names: namings(9, nil)[0]}
		e.core(r, nil)
		return e.hash()
	}
	r := filledRaft()
	used := map[string]bool{}
	eachLeaf("", reflect.ValueOf(r).Elem(), func(path string, v reflect.Value, done func()) {
		for part := path; part != ""; part = part[:strings.LastIndexByte(part, '.')] {
			for _, p := range []string{part, strings.TrimRight(part, "[]")} {
				if notInKey[p] != "" {
					used[p] = true
					return
				}
			}
		}
		was, before := reflect.New(v.Type()).Elem(), key(r)
		was.Set(v)
		change(v)
		done()
		if key(r) == before {
			t.Errorf("the key does not depend on %s: write it in core, or say in notInKey why not", path)
		}
		v.Set(was)
		done()
	})
	for path := range notInKey {
		if !used[path] {
			t.Errorf("notInKey has %s, which a core has not", path)
		}
	}
}

// notInMessageKey lists the fields that a message's key omits, each with the reason.
var notInMessageKey = map[string]string{
	"RequestVote.CandidateID": "it is the sender: validate", "AppendEntries.LeaderID": "it is the sender: validate",
	"InstallSnapshot.LeaderID": "it is the sender: validate", "InstallSnapshot.LastIncludedTerm": "of the snapshot",
	"InstallSnapshot.Configuration": "of the snapshot", "InstallSnapshot.Size": "no model has a use for it",
	"RequestVoteReply.Leader.ID":          "no model has incarnations",
	"RequestVoteReply.Leader.Incarnation": "no model has incarnations",
	"RequestVoteReply.Leader.Index":       "no model has incarnations",
	"InstallSnapshot.Offset":              "no model has a use for it",
	"InstallSnapshot.Data":                "no model has a use for it",
	"AppendEntriesReply.CommandVersion":   "but for being zero",
	"AppendEntries.Sleep":                 "no model quiesces",
	"AppendEntriesReply.Asleep":           "no model quiesces",
}

// TestKeyHasAllOfMessages fails when a message gains a field that its key omits.
func TestKeyHasAllOfMessages(t *testing.T) {
	for _, m := range []Message{
		RequestVote{}, RequestVoteReply{}, AppendEntries{}, AppendEntriesReply{}, TimeoutNow{}, InstallSnapshot{},
		ReadIndex{}, ReadIndexReply{},
	} {
		v := reflect.New(reflect.TypeOf(m)).Elem()
		key := func() uint64 {
			e := encoder{names: namings(9, nil)[0]}
			e.message(v.Interface().(Message))
			return e.hash()
		}
		fill(v)
		eachLeaf(v.Type().Name(), v, func(path string, leaf reflect.Value, done func()) {
			before := key()
			path = strings.TrimRight(path, "[]")
			if path == "AppendEntries.Entries[].Data" || path == "AppendEntries.Entries[].Type" {
				return // a command's data is its proposer's ID, and other entries' data is not a number
			}
			if change(leaf); (key() == before) != (notInMessageKey[path] != "") {
				t.Errorf("the key of a message and notInMessageKey do not agree on %s", path)
			}
		})
	}
}

func change(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(false)
	case reflect.Int:
		v.SetInt(3)
	default:
		v.SetUint(3)
	}
}

// eachLeaf calls f with every number and flag in v. When f has changed it, it calls done.
func eachLeaf(path string, v reflect.Value, f func(path string, v reflect.Value, done func())) {
	v = writable(v)
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			eachLeaf(path+"."+v.Type().Field(i).Name, v.Field(i), f)
		}
	case reflect.Slice:
		eachLeaf(path+"[]", v.Index(0), f)
	case reflect.Pointer:
		eachLeaf(path, v.Elem(), f)
	case reflect.Map:
		key, value := v.MapKeys()[0], reflect.New(v.Type().Elem()).Elem()
		value.Set(v.MapIndex(key))
		f(path, value, func() { v.SetMapIndex(key, value) })
	default:
		f(path, v, func() {})
	}
}
