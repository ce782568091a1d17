package watch

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/sim"
)

// TestSimulated: clients watch at any member, and resume at another one when their connection closes. Under any faults,
// they receive every change of their keys once and in order.
func TestSimulated(t *testing.T) {
	long.Sweep(t)
	simulate(t, "")
}

// TestSimulatedReplicas also watches at learners, while the voters switch between two sites.
func TestSimulatedReplicas(t *testing.T) {
	long.Test(t)
	const initialVoters = 3
	restored := simulate(t, "replicas")
	if !slices.ContainsFunc(restored, func(id balsa.NodeID) bool { return id > initialVoters }) {
		t.Errorf("no member that joined as a learner has restored a snapshot under an open watch, only %v", restored)
	}
}

// observedStore reports the snapshots that it restores. It does not resume from its disk.
type observedStore struct {
	teststore.VolatileStore
	onRestore func(*observedStore)
}

func (s *observedStore) Restore(r io.Reader) error {
	s.onRestore(s)
	return s.VolatileStore.Restore(r)
}

// simulate returns the member of each watch that was open while a snapshot was restored.
func simulate(t *testing.T, workload string) (restored []balsa.NodeID) {
	var now *simulated // a run starts with its Model
	onRestore := func(s *observedStore) {
		for _, w := range now.clients {
			if w.store == s {
				restored = append(restored, w.process.ID())
			}
		}
	}
	sim.Test(t, sim.Machine[kv.Command, kv.Response]{
		New: func() balsa.StateMachine[kv.Command, kv.Response] {
			return &observedStore{teststore.Volatile(memdisk.NewStore()), onRestore}
		},
		Command: randomCommand,
		Model: func() func(balsa.Entry[kv.Command, kv.Response]) kv.Response {
			now = &simulated{truth: memdisk.NewStore(), hubs: map[*process]*Hub{}}
			now.follower = now.truth.Follow()
			return now.commit
		},
		Beside: func(c *cluster) sim.Companion[kv.Command, kv.Response] {
			now.cluster = c
			for range 4 {
				w := &simulatedClient{simulated: now}
				c.After(0, w.connect)
				now.clients = append(now.clients, w)
			}
			return now
		},
	}, sim.Options{Workload: workload})
	return restored
}

func randomCommand(r *rand.Rand) kv.Command {
	key := string('a' + rune(r.IntN(5)))
	switch r.IntN(12) {
	case 0:
		return kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte{0}}}
	case 1, 2:
		return del(key)
	case 3:
		return kv.Command{Txn: &kv.TxnRequest{Success: []kv.Op{
			{Put: &kv.PutRequest{Key: []byte("a"), Value: []byte("x")}}, {Put: &kv.PutRequest{Key: []byte(key + "b")}},
		}}}
	case 4:
		return compact(2 + r.Int64N(300)) // mostly rejected, as a compacted or a future revision
	}
	return put(key, fmt.Sprint(r.IntN(1000)))
}

type (
	cluster = sim.Cluster[kv.Command, kv.Response]
	process = sim.Process[kv.Command, kv.Response]
)

// simulated is one run: the state according to the log, and the clients.
type simulated struct {
	*cluster
	truth    *kv.Store
	follower kv.Follower
	history  []Event // all events that the log has produced
	hubs     map[*process]*Hub
	clients  []*simulatedClient
	healed   bool // the faults have stopped
}

// commit applies a command as every member must.
func (s *simulated) commit(e balsa.Entry[kv.Command, kv.Response]) (response kv.Response) {
	reply := func(r kv.Response) { response = r }
	entry := balsa.NewEntry(e.Index, e.Term, e.Command, reply)
	if err := s.truth.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{entry})); err != nil {
		panic(err)
	}
	keep := func(e *kv.Event) { s.history = append(s.history, newEvent(e, true)) }
	if _, err := s.follower.Next(nil, keep); err != nil {
		panic(err)
	}
	return response
}

// Start implements sim.Companion. Each process has a hub that polls the store.
func (s *simulated) Start(p *process) {
	s.hubs[p] = NewHub(p.Machine().(*observedStore).Store())
	var look func()
	look = func() {
		s.hubs[p].Advance()
		p.After(time.Duration(s.Rand().Int64N(int64(50*time.Millisecond))), look)
	}
	look()
}

// Lacks implements sim.Companion.
func (s *simulated) Lacks() string {
	s.healed = true
	current, _ := s.truth.Revision()
	for i, w := range s.clients {
		if w.at < current {
			return fmt.Sprintf("client %d has received revision %d but not %d", i, w.at, current)
		}
	}
	return ""
}

// simulatedClient watches a range. It reads responses at random times, and its connections close at random.
type simulatedClient struct {
	*simulated
	request Request
	at      int64 // it has received everything up to this revision
	process *process
	store   *observedStore
	stream  *Stream
}

// connect opens a stream at any member.
func (w *simulatedClient) connect() {
	w.process, w.store, w.stream = w.Process(balsa.NodeID(1+w.Rand().IntN(w.Members()))), nil, nil
	if w.process == nil {
		w.After(100*time.Millisecond, w.connect)
		return
	}
	w.store, w.stream = w.process.Machine().(*observedStore), w.hubs[w.process].NewStream(30)
	w.request.Start = w.at + 1
	if w.at == 0 || w.Rand().IntN(20) == 0 {
		keys := []string{"", "a", "b", "cb"}
		ends := []string{"", "b", "c", "\x00"}
		w.request = Request{
			Key: []byte(keys[w.Rand().IntN(4)]), RangeEnd: []byte(ends[w.Rand().IntN(4)]), Start: max(1, w.at+1),
			Previous: w.Rand().IntN(2) == 0, Fragments: w.Rand().IntN(3) == 0, NoDeletes: w.Rand().IntN(5) == 0,
		}
	}
	_, revision, err := w.stream.Create(w.request)
	if err != nil {
		w.request.RangeEnd = nil
		_, revision, _ = w.stream.Create(w.request)
	}
	if current, _ := w.truth.Revision(); revision > current {
		w.Fail("a watch starts at revision %d, and the log is at %d", revision, current)
	}
	w.After(0, w.read)
}

// isDisconnected reports whether the client's connection has closed: because its server has died or knows no leader, or
// at random.
func (w *simulatedClient) isDisconnected() bool {
	if w.Process(w.process.ID()) != w.process {
		return true
	}
	leader, _ := w.process.Leader()
	return leader == 0 && w.Rand().IntN(10) == 0 || !w.healed && w.Rand().IntN(40) == 0
}

// read receives some of the available responses.
func (w *simulatedClient) read() {
	if w.isDisconnected() {
		w.stream.Close()
		w.connect()
		return
	}
	if w.Rand().IntN(5) == 0 {
		w.stream.AskProgress()
	}
	for range w.Rand().IntN(6) {
		r, ok := w.stream.Next()
		if !ok {
			break
		}
		if !w.check(r) {
			w.stream.Close()
			w.connect()
			return
		}
	}
	pause := time.Duration(w.Rand().Int64N(int64(100 * time.Millisecond)))
	if !w.healed && w.Rand().IntN(30) == 0 {
		pause = time.Duration(w.Rand().Int64N(int64(10 * time.Second)))
	}
	w.After(pause, w.read)
}

// check compares a response with the history, and reports whether the watcher is still active.
func (w *simulatedClient) check(r Response) bool {
	if r.Compacted != 0 {
		if _, compacted := w.truth.Revision(); w.at+1 >= r.Compacted || r.Compacted > compacted {
			w.Fail("a watch at revision %d is cancelled by the compaction at %d of %d", w.at, r.Compacted, compacted)
		}
		w.at = r.Compacted - 1 // compacted events cannot be delivered
		return false
	}
	to := r.Revision
	var want, got []string
	for i := range w.history {
		if e := &w.history[i]; e.Revision > w.at && e.Revision <= to && w.wants(e) {
			want = append(want, w.show(e))
		}
	}
	for i := range r.Events {
		got = append(got, w.show(&r.Events[i]))
	}
	if r.Fragment && len(got) < len(want) {
		// The rest of the revision follows in further fragments. Check them all together.
		next, ok := w.stream.Next()
		if !ok || next.Revision < to {
			w.Fail("revision %d is not delivered completely", to)
		}
		next.Events = append(r.Events, next.Events...)
		return w.check(next)
	}
	if !slices.Equal(got, want) {
		w.Fail("a watch %+v receives for revisions %d to %d\n%q\nbut the history has\n%q",
			w.request, w.at+1, to, got, want)
	}
	w.at = max(w.at, to)
	return true
}

func (w *simulatedClient) wants(e *Event) bool {
	key, end := max(string(w.request.Key), "\x00"), string(w.request.RangeEnd)
	inRange := e.Key == key || end != "" && e.Key > key && (end == "\x00" || e.Key < end)
	return inRange && !(e.Deleted && w.request.NoDeletes)
}

// show leaves out the previous value if the client has not asked for it, or if it may be compacted away.
func (w *simulatedClient) show(e *Event) string {
	_, compacted := w.truth.Revision()
	return fmt.Sprintf("%q", e.AppendField(nil, w.request.Previous && e.Revision > compacted))
}
