package watch

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestConcurrentWatches is TestRandomWatches with the concurrency of a server. The store changes and background reads
// end in the middle of Next, the disk stalls, and a client that has received everything sleeps until it is woken.
func TestConcurrentWatches(t *testing.T) {
	for seed := range int64(concurrentSeeds) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newConcurrentWorld(t, 100+seed).run() }) {
			return
		}
	}
}

const concurrentSeeds = 80

// concurrentWorld is also the hub's Store and Budget, which a stream calls between two holds of the hub's lock.
type concurrentWorld struct {
	*world
	tailCapacity int64 // the capacity that it reports if there is no limit
	asleep       map[*client]bool

	isPaused  bool // nothing happens in the middle of a call
	isReading bool // a read holds the store's lock
	isInTask  bool
	isStalled bool // the disk
}

func newConcurrentWorld(t *testing.T, seed int64) *concurrentWorld {
	w := &concurrentWorld{world: newWorld(t, seed), asleep: map[*client]bool{}}
	w.tailCapacity = 4 * w.Int63n(8000)
	if w.budget == nil {
		w.hub.floors = floors{}
	} else {
		w.hub.floors.tail = w.budget.all / 2 // the most at which a revision of the tail always fits the budget
	}
	w.hub.history, w.hub.budget, w.hub.follower = w, w, pinningDisk{w.disk, t}
	start := w.hub.background
	w.hub.background = func(task func()) {
		start(func() {
			w.isInTask = true
			task()
			w.isInTask = false
		})
	}
	for range 3 {
		w.clients = append(w.clients, &client{w.hub.NewStream(60), map[int64]*watched{}})
	}
	w.allowAnyCompaction()
	return w
}

// allowAnyCompaction lets a compaction cancel each watcher that is behind it, as after a restore. It may overtake a
// background read, and the stream then does not know whether the watcher has missed an event.
func (w *concurrentWorld) allowAnyCompaction() { w.restored = math.MaxInt64 }

// pinningDisk has a pin for each advance that leaves values unread, as a store does.
type pinningDisk struct {
	*slowDisk
	t *testing.T
}

type diskPin struct {
	pinningDisk
	isClosed bool
}

func (d pinningDisk) NextLazily(previous kv.Previous, visit func(*kv.Event, int)) (
	int64, kv.PinnedValues, error) {
	unread := 0
	revision, pin, err := d.slowDisk.NextLazily(previous, func(e *kv.Event, bytes int) {
		unread += bytes
		visit(e, bytes)
	})
	if unread == 0 {
		pin.Close()
		return revision, nil, err
	}
	return revision, &diskPin{pinningDisk: d}, err
}

func (p *diskPin) Read(values []kv.UnreadValue) error {
	if p.isClosed {
		p.t.Error("a load reads through a pin that is closed")
	}
	return p.slowDisk.Read(values)
}

func (p *diskPin) Close() {
	p.isClosed = true
	p.slowDisk.Close()
}

func (w *concurrentWorld) Follow() kv.Follower { return w.store.Follow() }

func (w *concurrentWorld) Revision() (current, compacted int64) {
	defer w.meanwhile()
	return w.store.Revision()
}

func (w *concurrentWorld) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	w.meanwhile()
	w.isReading = true
	err := allKeys{w.store}.EventsIn(key, end, from, to, previous, visit)
	w.isReading = false
	w.meanwhile()
	return err
}

func (w *concurrentWorld) Take(bytes int64) bool {
	w.meanwhile()
	return w.budget == nil || w.budget.Take(bytes)
}

func (w *concurrentWorld) Give(bytes int64) {
	if w.budget != nil {
		w.budget.Give(bytes)
	}
	w.meanwhile()
}

func (w *concurrentWorld) Capacity() int64 {
	if w.budget == nil {
		return w.tailCapacity
	}
	return w.budget.Capacity()
}

// meanwhile sometimes does what another goroutine could do at this point.
func (w *concurrentWorld) meanwhile() {
	if w.isPaused || w.isReading || w.Intn(6) > 0 || !w.hub.mu.TryLock() {
		return
	}
	w.hub.mu.Unlock()
	w.isPaused = true
	if w.Intn(2) == 0 {
		w.write()
		w.hub.Advance()
	} else if !w.isInTask { // the task may hold what another one needs
		w.runTask()
	}
	w.isPaused = false
}

func (w *concurrentWorld) runTask() {
	if len(w.disk.tasks) > 0 && !w.isStalled {
		w.disk.run(w.Intn(len(w.disk.tasks)))
	}
}

func (w *concurrentWorld) run() {
	for range 4 {
		for range 70 {
			w.act()
			w.checkAccounts()
			if w.Failed() {
				return
			}
		}
		w.quiesce()
	}
	w.isPaused = true
	w.world.run(0)
	if len(w.hub.streams) != 0 || w.hub.Stats() != (Stats{Events: w.hub.Stats().Events}) {
		w.Errorf("in the end there are %d streams, and %+v", len(w.hub.streams), w.hub.Stats())
	}
}

func (w *concurrentWorld) act() {
	c := w.clients[w.Intn(len(w.clients))]
	switch n := w.Intn(40); {
	case n < 10:
		w.write()
		w.hub.Advance()
	case n < 16:
		w.runTask()
	case n == 16:
		w.isStalled = !w.isStalled
	case n == 17 && w.Intn(2) == 0:
		w.restore()
		w.allowAnyCompaction()
	case n == 18 && w.budget != nil:
		w.budget.Give(w.others)
		w.others = w.Int63n(w.budget.left + 1)
		w.budget.Take(w.others)
	case n < 26:
		w.isPaused, w.asleep[c] = true, false // the model expects Create to return the revision from before the call
		w.step(c)
		w.isPaused = false
	default:
		w.serve(c)
	}
}

// serve has a client receive everything, if a server would call Next. It reports whether that is so.
func (w *concurrentWorld) serve(c *client) bool {
	if w.asleep[c] && len(c.Wake()) == 0 {
		w.checkAsleep(c)
		return false
	}
	if len(c.Wake()) > 0 {
		<-c.Wake()
	}
	w.receive(c, 1<<30)
	w.asleep[c] = !c.Stalled()
	if len(c.Wake()) == 0 {
		w.checkParked(c)
	}
	return true
}

// checkParked: a watcher waits only for a load of its own oldest events.
func (w *concurrentWorld) checkParked(c *client) {
	for e := c.parked.Front(); e != nil; e = e.Next() {
		x := e.Value.(*watcher)
		isAwaited := func(e Event) bool {
			return e.load != nil && e.load.state.Load() == loadPending && x.covers(e.Key) && x.accepts(e.Deleted)
		}
		if !x.previous || !slices.ContainsFunc(x.deferred[0].batch.events, isAwaited) {
			w.Errorf("watcher %d is parked without a reason", x.id)
		}
	}
}

// checkAsleep finds a lost wake-up. With a limited budget, a stream may also gain from the memory that others release.
func (w *concurrentWorld) checkAsleep(c *client) {
	if w.budget != nil || len(c.progressRequests) > 0 { // a request also waits for revisions without events
		return
	}
	was, tasks := w.isPaused, len(w.disk.tasks)
	w.isPaused = true
	if r, ok := c.Next(); ok || len(w.disk.tasks) != tasks {
		w.Errorf("a stream that is not woken has the response %+v, and starts %d reads", r, len(w.disk.tasks)-tasks)
	}
	w.isPaused = was
}

// quiesce stops the writes. The wake-ups alone must then deliver all events and serve all progress requests.
func (w *concurrentWorld) quiesce() {
	w.isPaused, w.isStalled = true, false
	if w.budget != nil {
		w.budget.Give(w.others)
		w.others = 0
	}
	w.hub.Advance()
	for round, isBusy := 0, true; isBusy && !w.Failed(); round++ {
		isBusy = len(w.disk.tasks) > 0
		w.runTask()
		for _, c := range w.clients {
			isBusy = w.serve(c) || isBusy
		}
		if round == 10000 {
			w.Fatal("the streams never finish")
		}
	}
	if w.Failed() {
		w.FailNow()
	}
	current, _ := w.store.Revision()
	for _, c := range w.clients {
		for id, x := range c.watches {
			at := x.at // the client has not been told
			w.compare(id, x, current)
			x.at = at
		}
		if len(c.progressRequests) > 0 || c.retained != 0 || c.claimed != 0 || c.borrowed != 0 {
			w.Errorf("an idle stream has the progress requests %v, and holds %+v", c.progressRequests, c.account)
		}
	}
	if stats := w.hub.Stats(); stats.Slow != 0 || stats.Pending != 0 || w.disk.pins != 0 {
		w.Errorf("an idle hub has %+v, and %d pins", stats, w.disk.pins)
	}
	w.isPaused = false
}

// checkAccounts recounts what the hub and the streams keep count of. Their limits depend on these numbers.
func (w *concurrentWorld) checkAccounts() {
	var want Stats
	for _, c := range w.clients {
		retained, batches, waiting := 0, map[*retainedBatch]bool{}, 0
		for _, x := range c.watchers {
			want.Pending += x.pending
			waiting += min(x.needs, 1)
			for _, d := range x.deferred {
				want.Pending += d.pending
				batches[d.batch] = true
			}
		}
		for b := range batches {
			retained += b.memory
			if needs := memoryOfAll(b.events); b.memory != needs {
				w.Errorf("a deferred batch of %d bytes is charged with %d", needs, b.memory)
			}
		}
		if retained != c.retained || waiting != c.waiting {
			w.Errorf("a stream counts %d bytes and %d waiting watchers, but has %d and %d",
				c.retained, c.waiting, retained, waiting)
		}
		if c.shortfall(0) > int64(len(batches)*w.hub.floors.unclaimed) { // each catch-up has its own allowance
			w.Errorf("a stream holds more than it has claimed: %+v", c.account)
		}
		want.Slow += c.unsynced.Len()
	}
	if borrowed := w.hub.borrowed.Load(); borrowed > w.hub.floors.reserve {
		w.Errorf("%d bytes are borrowed from a reserve of %d", borrowed, w.hub.floors.reserve)
	}
	if got := w.hub.Stats(); got.Pending != want.Pending || got.Slow != want.Slow {
		w.Errorf("got %+v, want %+v", got, want)
	}
	held := 0
	for i := range w.hub.tail.events {
		held += w.hub.tail.events[i].heldBytes()
	}
	if t := &w.hub.tail; held != t.bytes || held > t.max {
		w.Errorf("the tail has %d bytes, counts %d, and is limited to %d", held, t.bytes, t.max)
	}
}

func memoryOfAll(events []Event) (bytes int) {
	for i := range events {
		bytes += memoryOf(events[i].Key, events[i].bytes(true))
	}
	return bytes
}
