package watch

import (
	"bytes"
	"fmt"
	"math/rand"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func apply(s *kv.Store, commands ...kv.Command) {
	var batch []balsa.Entry[kv.Command, kv.Response]
	for _, c := range commands {
		batch = append(batch, balsa.Entry[kv.Command, kv.Response]{Command: c})
	}
	if err := s.Apply(slices.Values(batch)); err != nil {
		panic(err)
	}
}

func put(key, value string) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte(key), Value: []byte(value)}}
}

func del(key string) kv.Command {
	return kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key)}}
}

func compact(revision int64) kv.Command {
	return kv.Command{Compact: &kv.CompactRequest{Revision: revision}}
}

// decoded returns the events of a response as a client of etcd reads them.
func decoded(t *testing.T, r Response) []string {
	t.Helper()
	var b []byte
	for _, e := range r.Events {
		b = e.AppendField(b, r.Previous)
	}
	if r.ID >= 0 && r.Revision > 0 && len(b) != r.Bytes {
		t.Fatalf("Response.Bytes is %d, but the events take %d", r.Bytes, len(b))
	}
	var message etcdserverpb.WatchResponse
	if err := proto.Unmarshal(b, &message); err != nil {
		t.Fatal(err)
	}
	if len(message.ProtoReflect().GetUnknown()) > 0 || len(message.Events) != len(r.Events) {
		t.Fatalf("%d events are read as %v", len(r.Events), &message)
	}
	var out []string
	for _, e := range message.Events {
		kv, was := e.Kv, e.PrevKv
		text := fmt.Sprintf("%v %s=%s/%d %d-%d v%d",
			e.Type, kv.Key, kv.Value, kv.Lease, kv.CreateRevision, kv.ModRevision, kv.Version)
		if was != nil {
			text += fmt.Sprintf(" was %s=%s %d-%d v%d",
				was.Key, was.Value, was.CreateRevision, was.ModRevision, was.Version)
		}
		out = append(out, text)
	}
	return out
}

// drain returns all responses that the stream has now, one string for each.
func drain(t *testing.T, s *Stream) (out []string) {
	t.Helper()
	for {
		r, ok := s.Next()
		if !ok {
			return out
		}
		text := fmt.Sprintf("%d @%d", r.ID, r.Revision)
		if r.Compacted != 0 {
			text = fmt.Sprintf("%d compacted at %d", r.ID, r.Compacted)
		}
		if r.Fragment {
			text += " fragment"
		}
		for _, e := range decoded(t, r) {
			text += "; " + e
		}
		out = append(out, text)
	}
}

func create(t *testing.T, s *Stream, r Request) int64 {
	t.Helper()
	id, _, err := s.Create(r)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func expect(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}

func TestWatch(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(store)
	apply(store, put("a", "1"), put("b", "1"), put("a", "2")) // revisions 2 to 4
	s := hub.NewStream(1 << 20)
	defer s.Close()

	past := create(t, s, Request{Key: []byte("a"), Start: 1, Previous: true})
	all := create(t, s, Request{Key: []byte("\x00"), RangeEnd: []byte("\x00")})
	expect(t, "at first", drain(t, s), "0 @4; PUT a=1/0 2-2 v1; PUT a=2/0 2-4 v2 was a=1 2-2 v1")

	apply(store, put("c", "1"), del("a"))
	hub.Advance()
	select {
	case <-s.Wake():
	default:
		t.Error("the stream is not woken")
	}
	expect(t, "later", drain(t, s),
		"1 @6; PUT c=1/0 5-5 v1; DELETE a=/0 0-6 v0", "0 @6; DELETE a=/0 0-6 v0 was a=2 2-4 v2")

	if !s.Cancel(past) || s.Cancel(past) || s.Cancel(99) {
		t.Error("Cancel returns a wrong result")
	}
	apply(store, put("a", "3"))
	s.AskProgress()
	expect(t, "progress", drain(t, s), "1 @7; PUT a=3/0 7-7 v1", "-1 @7")
	future := create(t, s, Request{Key: []byte("a"), Start: 8})
	s.AskProgress()
	expect(t, "progress before a watcher's start revision", drain(t, s))
	s.Cancel(future)
	s.Cancel(all)
	s.AskProgress()
	expect(t, "progress without watchers", drain(t, s))
}

func TestCreateRejects(t *testing.T) {
	hub := NewHub(teststore.New(t))
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a"), ID: 7})
	if _, _, err := s.Create(Request{Key: []byte("b"), ID: 7}); err != ErrDuplicateID {
		t.Errorf("an id twice: %v", err)
	}
	if _, _, err := s.Create(Request{Key: []byte("b"), RangeEnd: []byte("b")}); err != ErrEmptyRange {
		t.Errorf("an empty range: %v", err)
	}
	s.Close()
	if hub.interests.len != 0 || len(hub.streams) != 0 {
		t.Errorf("%d interests, %d streams are left", hub.interests.len, len(hub.streams))
	}
}

// TestProgressRequestsAreBounded: a client that requests progress repeatedly, while it is catching up, eventually gets
// a response.
func TestProgressRequestsAreBounded(t *testing.T) {
	store := teststore.New(t)
	s := NewHub(store).NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a")})
	for range 10 * progressRequestsMax {
		apply(store, put("b", "1"))
		s.AskProgress()
	}
	current, _ := store.Revision()
	got := drain(t, s)
	if len(got) != progressRequestsMax || got[len(got)-1] != fmt.Sprintf("-1 @%d", current) {
		t.Errorf("%d responses, the last is %q", len(got), got[len(got)-1])
	}
}

// TestCompactedPast: a watcher that starts before the last compaction is notified, even if its key has not changed.
func TestCompactedPast(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(store)
	apply(store, put("a", "1"), put("a", "2"), put("a", "3"), compact(3))
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("quiet"), Start: 2})
	create(t, s, Request{Key: []byte("a"), Start: 3})
	expect(t, "after a compaction", drain(t, s),
		"0 compacted at 3", "1 @4; PUT a=2/0 2-3 v2; PUT a=3/0 2-4 v3")
}

// TestCurrentWatcherOutrunsCompaction: a watcher receives a change although it is compacted before any stream
// could read it.
func TestCurrentWatcherOutrunsCompaction(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(store)
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a")})
	apply(store, put("a", "1"), put("a", "2"), put("a", "3"), compact(4))
	hub.Advance()
	expect(t, "after a compaction", drain(t, s), "0 @4; PUT a=1/0 2-2 v1; PUT a=2/0 2-3 v2; PUT a=3/0 2-4 v3")
}

// TestResponsesAreCutBetweenRevisions: a client with a message limit of 4 MiB can receive four writes of 1.2 MB.
func TestResponsesAreCutBetweenRevisions(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(store)
	value := string(make([]byte, 400<<10))
	for i := range 4 {
		var puts []kv.Op
		for j := range 3 {
			puts = append(puts, kv.Op{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "k%d%d", i, j), Value: []byte(value)}})
		}
		apply(store, kv.Command{Txn: &kv.TxnRequest{Success: puts}})
	}
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), Start: 1})
	create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), Start: 1, Fragments: true})
	var whole, pieces int
	for {
		r, ok := s.Next()
		if !ok {
			break
		}
		if r.ID == 1 {
			if pieces++; r.Fragment != (pieces%2 == 1) {
				t.Errorf("fragment %d of revision %d, with %d events, has Fragment %v",
					pieces, r.Revision, len(r.Events), r.Fragment)
			}
			continue
		}
		if whole++; len(r.Events) != 3 || r.Fragment || r.Revision != int64(whole+1) {
			t.Errorf("response %d has %d events at revision %d", whole, len(r.Events), r.Revision)
		}
	}
	if whole != 4 || pieces != 8 {
		t.Errorf("%d responses and %d fragments for four revisions", whole, pieces)
	}
}

// TestRandomWatches runs clients of all kinds against a store that is written, compacted and restored. It compares what
// each watcher receives with the history.
func TestRandomWatches(t *testing.T) {
	long.Sweep(t)
	for seed := range int64(300) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newWorld(t, seed).run(400) }) {
			return
		}
	}
}

// world is a store, its history, and some clients.
type world struct {
	*testing.T
	*rand.Rand
	store    *kv.Store
	hub      *Hub
	history  []pastEvent // all events so far
	clients  []*client
	restored int64       // the revision of the last restore
	budget   *fakeBudget // nil: there is none
	others   int64       // how much of it other users hold
	disk     *slowDisk   // nil: the hub reads nothing in the background
}

// pastEvent is an event, and the text that a client receives for it, without and with the previous value.
type pastEvent struct {
	kv.Event
	text, previous string
}

type client struct {
	*Stream
	watches map[int64]*watched
}

// watched is what one watcher has asked for and received.
type watched struct {
	Request
	from     int64
	received []string
	at       int64 // it has received everything up to here
	partial  bool  // the last response was a fragment
	previous int64 // the revision of the last response
	// located is set if the stream can know its next event: it was synced, or has read the store.
	located bool
}

func newWorld(t *testing.T, seed int64) *world {
	w := &world{T: t, Rand: rand.New(rand.NewSource(seed)), store: memdisk.NewStore()}
	w.hub = NewHub(w.store)
	if seed >= 100 {
		w.disk = newSlowDisk(w.hub)
		w.disk.isCached = func(string) bool { return w.Intn(3) == 0 }
		w.disk.fails = func() bool { return w.Intn(20) == 0 }
	}
	w.hub.tail.max = w.Intn(2000)
	w.hub.window = window{events: 1 + w.Intn(10), matches: 1 + w.Intn(10), bytes: 1 + w.Intn(100)}
	if seed%2 == 1 { // a budget for one to ten events
		bytes := 300 + w.Int63n(2500)
		w.budget, w.hub.floors = &fakeBudget{all: bytes, left: bytes}, floors{unclaimed: w.Intn(300)}
		w.hub.floors.small, w.hub.floors.reserve = w.Intn(600), w.Int63n(600)
		w.hub.SetBudget(w.budget)
	}
	return w
}

func (w *world) key() string { return []string{"a", "ab", "b", "ba", "c"}[w.Intn(5)] }

func (w *world) run(steps int) {
	for range steps {
		for w.disk != nil && len(w.disk.tasks) > 0 && w.Intn(3) == 0 {
			w.disk.run(w.Intn(len(w.disk.tasks)))
		}
		switch n := w.Intn(20); {
		case n < 9:
			w.write()
		case n < 12:
			w.hub.Advance()
		case n == 12 && w.Intn(4) == 0:
			w.restore()
		case n == 13 && len(w.clients) < 4:
			w.clients = append(w.clients, &client{w.hub.NewStream(60), map[int64]*watched{}})
		case n == 14 && w.budget != nil:
			w.budget.Give(w.others)
			w.others = w.Int63n(2) * w.Int63n(w.budget.left+1)
			w.budget.Take(w.others)
		case len(w.clients) > 0:
			w.step(w.clients[w.Intn(len(w.clients))])
		}
		if w.Failed() {
			return
		}
	}
	w.hub.Advance()
	current, _ := w.store.Revision()
	if w.budget != nil {
		w.budget.Give(w.others)
	}
	w.settle() // afterwards no client holds a part of the budget
	for _, c := range w.clients {
		c.AskProgress()
		w.settle()
		for id, x := range c.watches {
			w.compare(id, x, current)
		}
		c.Close()
	}
	if w.disk != nil && (w.disk.pins != 0 || w.hub.loadingBytes != 0 || len(w.hub.queues) != 0) {
		w.Errorf("in the end there are %d pins, and loads of %d bytes", w.disk.pins, w.hub.loadingBytes)
	}
	if w.budget != nil && w.budget.left != w.budget.all || w.hub.Stats().Pending != 0 {
		w.Errorf("in the end the budget is %+v, and %d events are pending", w.budget, w.hub.Stats().Pending)
	}
	if claimed, borrowed := w.hub.claimed.Load(), w.hub.borrowed.Load(); claimed != 0 || borrowed != 0 {
		w.Errorf("in the end %d bytes are claimed, and %d borrowed", claimed, borrowed)
	}
	if w.hub.interests.len != 0 || w.hub.previous != 0 {
		w.Errorf("%d subscriptions and %d watchers of previous values are left", w.hub.interests.len, w.hub.previous)
	}
}

// settle has the clients receive everything. As in a server, one that waits for a read continues only if it is woken.
func (w *world) settle() {
	for round, isBusy := 0, true; isBusy && !w.Failed(); round++ {
		isBusy = false
		for _, c := range w.clients {
			isWoken := len(c.Wake()) > 0
			if isWoken {
				<-c.Wake()
			}
			if round == 0 || isWoken || c.Stalled() {
				w.receive(c, 1<<30)
				isBusy = isBusy || isWoken
			}
		}
		for w.disk != nil && len(w.disk.tasks) > 0 {
			w.disk.run(0)
			isBusy = true
		}
	}
}

// write changes the store, and records the events.
func (w *world) write() {
	f := w.store.Follow()
	var batch []kv.Command
	for range 1 + w.Intn(4) {
		current, compacted := w.store.Revision()
		switch w.Intn(12) {
		case 0:
			batch = append(batch,
				kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(w.key()), RangeEnd: []byte{0}}})
		case 1, 2:
			batch = append(batch, del(w.key()))
		case 3:
			if w.Intn(4) == 0 && current > compacted+1 {
				batch = append(batch, compact(max(1, compacted+1+w.Int63n(current-max(0, compacted)))))
			}
		case 4:
			batch = append(batch, kv.Command{Txn: &kv.TxnRequest{Success: []kv.Op{
				{Put: &kv.PutRequest{Key: []byte("a"), Value: []byte("x")}}, {Put: &kv.PutRequest{Key: []byte("b"),
					Value: []byte("y")}},
				{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("c")}},
			}}})
		default:
			batch = append(batch, put(w.key(), fmt.Sprint(w.Intn(1000))))
		}
	}
	apply(w.store, batch...)
	if _, err := f.Next(nil, func(e *kv.Event) {
		encoded := newEvent(e, true)
		text := func(previous bool) string {
			return decoded(w.T, Response{Events: []Event{encoded}, Previous: previous})[0]
		}
		w.history = append(w.history, pastEvent{*e, text(false), text(true)})
	}); err != nil {
		w.Fatal(err)
	}
}

// restore restores the store from a snapshot of another store that is further ahead, as happens to a member that lags.
func (w *world) restore() {
	ahead := &world{T: w.T, Rand: w.Rand, store: memdisk.NewStore()}
	if err := ahead.store.Restore(bytes.NewReader(snapshot(w.T, w.store))); err != nil {
		w.Fatal(err)
	}
	for range w.Intn(10) {
		ahead.write()
	}
	w.history = append(w.history, ahead.history...)
	w.restored, _ = ahead.store.Revision()
	if err := w.store.Restore(bytes.NewReader(snapshot(w.T, ahead.store))); err != nil {
		w.Fatal(err)
	}
}

func snapshot(t *testing.T, s *kv.Store) []byte {
	write, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// step performs one random action of a client.
func (w *world) step(c *client) {
	switch w.Intn(8) {
	case 0, 1:
		w.watch(c)
	case 2:
		id := int64(w.Intn(6))
		if x := c.watches[id]; c.Cancel(id) != (x != nil) {
			w.Errorf("Cancel returns a wrong result for watcher %d", id)
		}
		delete(c.watches, id)
	case 3:
		c.AskProgress()
	case 4:
		c.Tick()
	default:
		w.receive(c, w.Intn(4))
	}
}

func (w *world) watch(c *client) {
	current, _ := w.store.Revision()
	r := Request{
		Key: []byte(w.key()), Previous: w.Intn(2) == 0, NoPuts: w.Intn(9) == 0, NoDeletes: w.Intn(9) == 0,
		Progress: w.Intn(2) == 0, Fragments: w.Intn(3) == 0,
	}
	r.RangeEnd = [][]byte{nil, {0}, []byte("b"), []byte("c")}[w.Intn(4)]
	if w.Intn(2) == 0 {
		r.Start = max(1, current+3-w.Int63n(20))
	}
	if w.Intn(5) == 0 {
		r.ID = int64(w.Intn(6))
	}
	id, revision, err := c.Create(r)
	switch {
	case err == ErrDuplicateID && c.watches[r.ID] != nil:
		return
	case err == ErrEmptyRange && len(r.RangeEnd) > 0 && string(r.RangeEnd) != "\x00" &&
		string(r.RangeEnd) <= string(r.Key):
		return
	case err != nil || revision != current || c.watches[id] != nil:
		w.Errorf("%+v: id %d, revision %d of %d, %v", r, id, revision, current, err)
		return
	}
	from := r.Start
	if from == 0 {
		from = current + 1
	}
	c.watches[id] = &watched{Request: r, from: from, at: from - 1, located: from > current}
}

// receive has a client receive n responses.
func (w *world) receive(c *client, n int) {
	for ; n > 0; n-- {
		r, ok := c.Next()
		if !ok {
			return
		}
		for id, x := range c.watches {
			if x.partial && (id != r.ID || r.Revision != x.previous || len(r.Events) == 0) {
				w.Errorf("the fragments of watcher %d are interrupted by %+v", id, r)
			}
			if (r.ID == id || r.ID == AllWatchers) && r.Compacted == 0 && r.Revision < x.at {
				w.Errorf("watcher %d goes back from revision %d to %d", id, x.at, r.Revision)
			}
		}
		if r.ID == AllWatchers {
			for id, x := range c.watches {
				w.compare(id, x, r.Revision)
			}
			continue
		}
		x := c.watches[r.ID]
		switch {
		case x == nil:
			w.Errorf("watcher %d gets a response but does not exist", r.ID)
			return
		case r.Compacted != 0 && w.neverFits(x, r.Compacted-1):
			delete(c.watches, r.ID)
			continue
		case r.Compacted != 0:
			if _, compacted := w.store.Revision(); r.Compacted > compacted || !w.mayHaveMissed(x, r.Compacted) {
				w.Errorf("watcher %d, at %d, is cancelled by the compaction at %d of %d",
					r.ID, x.at, r.Compacted, compacted)
			}
			delete(c.watches, r.ID)
			continue
		case len(r.Events) > 0 && r.Revision < x.previous, len(r.Events) > 0 && r.Revision == x.previous && !x.partial:
			w.Errorf("watcher %d receives revision %d after %d", r.ID, r.Revision, x.previous)
		}
		x.received = append(x.received, decoded(w.T, r)...)
		if len(r.Events) > 0 {
			x.previous, x.located = r.Revision, true
		}
		if x.partial = r.Fragment; !r.Fragment {
			w.compare(r.ID, x, r.Revision)
		} else if !x.Fragments {
			w.Errorf("watcher %d receives only a part of revision %d", r.ID, r.Revision)
		}
	}
}

func (x *watched) wants(e *kv.Event) bool {
	key, end := string(x.Key), string(x.RangeEnd)
	deleted := e.Now.Version == 0
	return e.Now.ModRevision >= x.from && !(deleted && x.NoDeletes) && !(!deleted && x.NoPuts) &&
		(e.Key == key || end != "" && e.Key > key && (end == "\x00" || e.Key < end))
}

// mayHaveMissed reports whether a compaction has discarded an event that a watcher has not received, or whether the
// stream cannot know. A read of the store may stop at an event that a filter rejects, so these count too.
func (w *world) mayHaveMissed(x *watched, compacted int64) bool {
	if !x.located || x.at < w.restored {
		return x.at+1 < compacted
	}
	unread := watched{Request: Request{Key: x.Key, RangeEnd: x.RangeEnd}, from: x.at + 1}
	return slices.ContainsFunc(w.history, func(e pastEvent) bool {
		return e.Now.ModRevision < compacted && unread.wants(&e.Event)
	})
}

// neverFits reports whether a watcher's own events of a revision take more than the whole budget.
func (w *world) neverFits(x *watched, revision int64) bool {
	bytes := 0
	for i := range w.history {
		if e := &w.history[i].Event; e.Now.ModRevision == revision && x.wants(e) {
			bytes += memoryOf(e.Key, encodedBytes(e, x.Previous))
		}
	}
	return w.budget != nil && int64(bytes) > w.budget.all
}

// compare checks that a watcher has received everything up to a revision, and nothing else.
func (w *world) compare(id int64, x *watched, revision int64) {
	w.Helper()
	var want []string
	for i := range w.history {
		e := &w.history[i]
		if e.Now.ModRevision > revision || !x.wants(&e.Event) {
			continue
		}
		if x.Previous {
			want = append(want, e.previous)
		} else {
			want = append(want, e.text)
		}
	}
	x.at = max(x.at, revision)
	got := x.received
	if len(got) == len(want) {
		for i := range got { // previous values from before the compaction revision are gone
			if n := len(got[i]); n < len(want[i]) && want[i][:n]+" was" == want[i][:n+4] {
				got[i] = want[i]
			}
		}
	}
	if !slices.Equal(got, want) {
		w.Errorf("watcher %d, %+v, from %d to %d\n got %q\nwant %q", id, x.Request, x.from, revision, got, want)
	}
}
