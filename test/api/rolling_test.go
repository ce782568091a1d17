package api_test

import (
	"context"
	"errors"
	"flag"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/testkit/long"
)

var rollsFlag = flag.Int("rolls", 3, "how many leaders TestRollingRestart restarts")

// roll is a number of callers that write without a pause, on any member. When a member rejects a write, they try
// another one.
type roll struct {
	t     *testing.T
	seats []*seat
	next  atomic.Uint64
	ended atomic.Bool

	mu      sync.Mutex
	writes  []write
	refused int
	unknown int
}

// write is an acknowledged write.
type write struct {
	command      uint64
	began, ended time.Time
}

func (r *roll) write(worker int) {
	began := time.Now()
	for try := worker; ; try++ {
		n, _ := r.seats[try%len(r.seats)].get()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		command := r.next.Add(1)
		_, err := n.Propose(ctx, command)
		cancel()
		r.mu.Lock()
		switch {
		case err == nil:
			r.writes = append(r.writes, write{command, began, time.Now()})
		case errors.Is(err, balsa.ErrNotCommitted) && errors.Is(err, balsa.ErrClosed):
			r.refused++ // the member closes; another one will take the write
		default:
			r.unknown++
			r.t.Logf("a write on member %d ends with: %v", try%len(r.seats), err)
		}
		r.mu.Unlock()
		if err == nil || r.t.Failed() {
			return
		}
	}
}

// stall looks at the writes of a window. It returns the longest time without an acknowledged write, and the
// longest time that one write took which ended in the window.
func (r *roll) stall(from, to time.Time) (gap, longest time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := from
	for _, w := range r.writes {
		if w.ended.Before(from) || w.ended.After(to) {
			continue
		}
		gap, last = max(gap, w.ended.Sub(last)), w.ended
		longest = max(longest, w.ended.Sub(w.began))
	}
	return max(gap, to.Sub(last)), longest
}

// TestRollingRestart: while callers write everywhere, one leader after the other closes and starts again. No write
// fails or ends in doubt, and another member leads before each leader has closed, unless the host stalls
// so long that there are elections. The test logs how long writes stall, and does not check it: the host
// may be busy.
func TestRollingRestart(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3)
	for i := range c.nodes {
		c.stop(i)
	}
	c.dir = t.TempDir()
	r := &roll{t: t}
	open := func(i int) (*balsa.Node[uint64, int], *journal) {
		config := c.config(i)
		config.HeartbeatInterval, config.ElectionTimeout = 0, 0 // the defaults
		machine := &journal{}
		n, err := balsa.Open(t.Context(), config, machine)
		if err != nil {
			t.Fatal(err)
		}
		return n, machine
	}
	for i := range c.nodes {
		n, machine := open(i)
		r.seats = append(r.seats, &seat{node: n, machine: machine})
	}
	var callers sync.WaitGroup
	for w := range 24 {
		callers.Go(func() {
			for !r.ended.Load() && !t.Failed() {
				r.write(w)
			}
		})
	}
	const window = 400 * time.Millisecond
	watch := watchStalls(t)
	const stalledMax = 300 * time.Millisecond // an election timeout is one second
	var gaps, waits, idle, closing []time.Duration
	for range *rollsFlag {
		time.Sleep(time.Second)
		leader := -1
		for until := time.Now().Add(patience); leader < 0 && time.Now().Before(until); time.Sleep(time.Millisecond) {
			leader = slices.IndexFunc(r.seats, func(s *seat) bool { return s.node.Status().Role == "leader" })
		}
		if leader < 0 {
			t.Error("nobody leads")
			break
		}
		stalled := watch.sum()
		began := time.Now()
		gap, _ := r.stall(began.Add(-window), began)
		idle = append(idle, gap)
		s := r.seats[leader]
		if err := s.node.Close(); err != nil {
			t.Error(err)
		}
		closing = append(closing, time.Since(began))
		if !slices.ContainsFunc(r.seats, func(o *seat) bool { return o != s && o.node.Status().Role == "leader" }) {
			if stalled = watch.sum() - stalled; stalled < stalledMax {
				t.Errorf("member %d has closed and nobody leads: it did not hand over", leader)
			} else {
				t.Logf("member %d has closed and nobody leads; the machine stood still for %v", leader, stalled)
			}
		}
		time.Sleep(time.Until(began.Add(window)))
		gap, wait := r.stall(began, began.Add(window))
		gaps, waits = append(gaps, gap), append(waits, wait)
		n, machine := open(leader)
		s.mu.Lock()
		s.node, s.machine = n, machine
		s.mu.Unlock()
	}
	r.ended.Store(true)
	callers.Wait()
	for _, s := range r.seats {
		if err := s.node.Close(); err != nil {
			t.Error(err)
		}
	}
	if len(gaps) == 0 {
		return
	}
	for _, all := range [][]time.Duration{gaps, waits, idle, closing} {
		slices.Sort(all)
	}
	t.Logf("%d writes, %d given again, %d restarts; longest time without an acknowledgement, median %v, worst %v "+
		"(before each: %v, %v); longest write %v, %v; Close %v, %v",
		len(r.writes), r.refused, len(gaps), gaps[len(gaps)/2], gaps[len(gaps)-1], idle[len(idle)/2], idle[len(idle)-1],
		waits[len(waits)/2], waits[len(waits)-1], closing[len(closing)/2], closing[len(closing)-1])
	if r.unknown > 0 && watch.sum() < stalledMax {
		t.Errorf("%d writes ended in doubt", r.unknown)
	}
}
