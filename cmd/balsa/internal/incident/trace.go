package incident

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

const (
	// linesMax keeps a trace within the playground's limit.
	linesMax = 90_000
	// flightTime is how long a message is shown in flight. Real latencies are too short to see. So trace time runs
	// ahead of real time while it waits for a response, and real time catches up afterwards.
	flightTime = 25 * time.Millisecond
	// routineInterval is how often routine activity is shown: each kind of message on each link, and the log's growth.
	routineInterval = 90 * time.Millisecond
)

// Trace builds a playground trace from steps. Members are numbered from 1, and the recorded member is the first. The
// zero value is empty.
type Trace struct {
	First, Last uint64 // the numbers of its first and last step

	ids     []raft.NodeID
	members []raft.NodeID // at the start
	lines   []record.TraceLine
	outages Outages

	start          time.Time
	real, now      time.Duration // time since start: on the member, and in the trace
	shown          map[topic]time.Duration
	requestArrival map[topic]time.Duration       // arrival time of each request whose response is not shown yet
	lastArrival    map[raft.NodeID]time.Duration // arrival of a member's last non-routine message; it acts after that
	status         string                        // the last status shown

	ticks, electionTicks int
}

// topic is a kind of message on a link. The zero topic is the member's status.
type topic struct {
	what     string
	from, to raft.NodeID
}

const self raft.NodeID = 1

// Add adds the step that p has just replayed, unless the trace is full.
func (t *Trace) Add(p *recording.Replay, s recording.Step) {
	if len(t.lines) >= linesMax {
		return
	}
	if t.lines == nil {
		t.initialize(p, s)
	}
	t.Last, t.real = s.Number, s.Time.Sub(t.start)
	t.now = max(t.now, t.real)
	down := len(t.outages)
	news := !t.outages.Repeats(s) && IsNews(s)
	if len(t.outages) != down {
		l := record.TraceLine{Kind: record.TraceLinks}
		for _, o := range t.outages {
			l.Links = append(l.Links, record.TraceLink{From: self, To: t.number(o.peer)})
		}
		t.add(l)
	}
	switch in := s.Input.(type) {
	case recording.Tick:
		t.ticks++
	case recording.Receive:
		t.message(t.number(in.From), self, in.Message)
	}
	if s.Effects == nil {
		if news {
			t.Note(strings.Join(append([]string{Given(s)}, Decided(s.Outcome, 0)...), " "))
		}
		return
	}
	for _, e := range s.Effects.Events {
		t.add(record.TraceLine{
			Kind: record.TraceEvent, Node: self, What: record.EventNames[e.Kind], Term: e.Term, Index: e.Index,
			Peer: t.number(e.Node),
		})
	}
	if news || t.isDue(topic{}) {
		t.addStatus(p, s.Status)
	}
	for _, m := range s.Effects.Messages {
		t.message(self, t.number(m.To), m.Message)
	}
}

func (t *Trace) initialize(p *recording.Replay, s recording.Step) {
	t.First, t.start, t.electionTicks, t.ids = s.Number, s.Time, p.ElectionTicks(), []raft.NodeID{s.Status.ID}
	t.shown, t.requestArrival, t.members = map[topic]time.Duration{}, map[topic]time.Duration{}, []raft.NodeID{}
	t.lastArrival = map[raft.NodeID]time.Duration{}
	for _, m := range s.Status.Configuration.Members {
		t.members = append(t.members, t.number(m.ID))
	}
	t.add(record.TraceLine{Kind: record.TraceStart, Node: self, Incarnation: 1})
	t.addStatus(p, s.Status)
}

// Note adds a sentence.
func (t *Trace) Note(text string) {
	for i, id := range t.ids {
		n := fmt.Sprintf("n%d ", i+1)
		text = strings.NewReplacer("Member "+id.Hex()+" ", n, "member "+id.Hex()+" ", n).Replace(text)
	}
	t.add(record.TraceLine{Kind: "note", Text: text})
}

// IsEmpty reports whether no step was added.
func (t *Trace) IsEmpty() bool { return t.ids == nil }

// Bytes returns the lines.
func (t *Trace) Bytes() []byte {
	h := struct {
		record.TraceHeader
		Recorded raft.NodeID   `json:"recorded"`
		Names    []string      `json:"names"`
		Began    string        `json:"began"`
		Timeout  time.Duration `json:"timeout"`
	}{
		TraceHeader: record.TraceHeader{Format: "balsa-trace", Version: record.TraceVersion, Members: t.members},
		Recorded:    self, Began: t.start.UTC().Format("2006-01-02 15:04:05.000 MST"),
		Timeout: t.real / time.Duration(max(t.ticks, 1)) * time.Duration(t.electionTicks),
	}
	for i, id := range t.ids {
		h.Servers, h.Names = append(h.Servers, raft.NodeID(i+1)), append(h.Names, id.Hex())
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.Encode(h) // numbers and texts, to memory: it cannot fail
	slices.SortStableFunc(t.lines, func(a, b record.TraceLine) int { return cmp.Compare(a.At, b.At) })
	for _, l := range t.lines {
		e.Encode(l)
	}
	return b.Bytes()
}

func (t *Trace) add(l record.TraceLine) {
	l.At = t.now
	t.lines = append(t.lines, l)
}

func (t *Trace) number(id raft.NodeID) raft.NodeID {
	if id != 0 && !slices.Contains(t.ids, id) {
		t.ids = append(t.ids, id)
	}
	return raft.NodeID(slices.Index(t.ids, id) + 1)
}

func (t *Trace) isDue(of topic) bool {
	if last, ok := t.shown[of]; ok && (t.real < last+routineInterval || t.real < t.now-routineInterval) {
		return false
	}
	t.shown[of] = t.real
	return true
}

// message adds a message to the trace. Of routine messages, it shows only an occasional request and its response.
func (t *Trace) message(from, to raft.NodeID, m raft.Message) {
	if from == 0 || to == 0 {
		return
	}
	id := uint64(len(t.lines))
	send := record.SendLine(from, to, id, m)
	what, isResponse := strings.CutSuffix(strings.TrimSuffix(send.What, "Proposals"), "Reply")
	if send.At = t.now; to == self {
		send.At = max(t.lastArrival[from], t.now-flightTime)
	}
	if isResponse {
		arrived, requested := t.requestArrival[topic{what, to, from}]
		if isRoutine(m) && !requested {
			return
		}
		delete(t.requestArrival, topic{what, to, from})
		send.At = max(send.At, arrived)
	} else {
		if isRoutine(m) && !t.isDue(topic{what, from, to}) {
			return
		}
		t.requestArrival[topic{what, from, to}] = send.At + flightTime
	}
	until := send.At + flightTime
	if to == self {
		t.now = until
	} else if !isRoutine(m) {
		t.lastArrival[to] = until
	}
	t.lines = append(t.lines, send,
		record.TraceLine{At: send.At, Kind: record.TraceWay, Node: from, To: to, ID: id, Until: until},
		record.TraceLine{At: until, Kind: record.TraceArrive, Node: to, Peer: from, ID: id})
}

func isRoutine(m raft.Message) bool {
	switch m := m.(type) {
	case raft.AppendEntries, raft.ForwardProposals, raft.ForwardReply, raft.ReadIndex, raft.ReadIndexReply:
		return true
	case raft.AppendEntriesReply:
		return m.Success
	}
	return false
}

func (t *Trace) addStatus(p *recording.Replay, s raft.Status) {
	is := &record.TraceStatus{
		Role: s.Role.String(), Term: s.Term, Vote: t.number(s.VotedFor), Leader: t.number(s.Leader),
		First: s.FirstIndex, Last: s.LastIndex, LastTerm: s.LastTerm,
		Commit: s.CommitIndex, Durable: s.DurableIndex, Applied: s.AppliedIndex, Voters: []raft.NodeID{},
	}
	for _, run := range p.Terms() {
		is.Terms = append(is.Terms, record.TraceTerm{From: run.First, Term: run.Term})
	}
	for _, m := range s.Configuration.Members {
		switch m.Suffrage {
		case raft.Voter:
			is.Voters = append(is.Voters, t.number(m.ID))
		case raft.Learner:
			is.Learners = append(is.Learners, t.number(m.ID))
		}
		if m.Old == raft.Voter {
			is.Old = append(is.Old, t.number(m.ID))
		}
	}
	if text := fmt.Sprint(*is); text != t.status {
		t.status = text
		t.add(record.TraceLine{Kind: record.TraceState, Node: self, Status: is})
	}
}
