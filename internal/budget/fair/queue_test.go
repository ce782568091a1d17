package fair

import (
	"context"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// line is a queue whose capacity is taken. Its waiters note their names when they are admitted, and release at once.
type line struct {
	Queue
	first Ticket
	mu    sync.Mutex
	order string
}

func newLine(t *testing.T) *line {
	l := &line{first: Ticket{Flows: new(Flows), Size: 1}}
	l.SetCapacity(1)
	l.Acquire(t.Context(), l.first)
	return l
}

func (l *line) join(ctx context.Context, name string, t Ticket) {
	go func() {
		if _, err := l.Acquire(ctx, t); err == nil {
			l.mu.Lock()
			l.order += name
			l.mu.Unlock()
			l.Release(t)
		}
	}()
	synctest.Wait()
}

func (l *line) expect(t *testing.T, want string) {
	t.Helper()
	l.Release(l.first)
	synctest.Wait()
	if l.order != want || l.held != 0 {
		t.Errorf("admitted %s, want %s; %d are held", l.order, want, l.held)
	}
}

func TestOrderOfAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, greedy, other := newLine(t), new(Flows), new(Flows)
		for range 4 {
			l.join(t.Context(), "G", Ticket{greedy, 1, 50})
		}
		l.join(t.Context(), "O", Ticket{other, 1, 60})
		l.join(t.Context(), "g", Ticket{greedy, 0, 2})
		l.expect(t, "gGOGGG")
		if greedy.total.Load() != 0 {
			t.Errorf("the client still holds %d", greedy.total.Load())
		}
	})
}

func TestCanceledWaitersCostNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, impatient := newLine(t), new(Flows)
		ctx, cancel := context.WithCancel(t.Context())
		for range 4 {
			l.join(ctx, "x", Ticket{impatient, 0, 50})
		}
		l.join(t.Context(), "O", Ticket{new(Flows), 0, 60})
		cancel()
		synctest.Wait()
		l.join(t.Context(), "I", Ticket{impatient, 0, 50})
		l.expect(t, "IO")
	})
}

func TestOneOfEachFlow(t *testing.T) {
	var q Queue
	q.AdmitOneOfEachFlow(math.MaxInt64)
	a, b := Ticket{Flows: new(Flows), Size: 9}, Ticket{Flows: new(Flows), Size: 9}
	for i, want := range []bool{true, true, false, false} {
		if _, got := q.TryAcquire([]Ticket{a, b}[i%2]); got != want {
			t.Errorf("ticket %d: %t", i, got)
		}
	}
}

// TestScansLeaveCPUsToOtherWork: a sole client's scans get all CPUs, and half of them for a while after other work.
func TestScansLeaveCPUsToOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var revision int64
		client := &Ledger{Slots: NewSlots(func() int64 { return revision })}
		client.Slots.queue.SetCapacity(4)
		expect := func(when string, want int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for got := 0; ; got++ {
				s := &Scan{Client: client}
				defer s.End()
				if s.Next(ctx, 0) != nil {
					if got != want {
						t.Errorf("%s: %d scans run, want %d", when, got, want)
					}
					return
				}
			}
		}
		expect("alone", 4)
		client.Slots.NoteOtherCall()
		expect("after a call", 2)
		time.Sleep(contendedFor)
		expect("alone again", 4)
		revision++
		expect("after a write", 2)
	})
}

// TestLargeWaiterDoesNotStarve: it exceeds the capacity, and the small tickets of other flows always overlap.
func TestLargeWaiterDoesNotStarve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, large := new(Queue), Ticket{Flows: new(Flows), Size: 100}
		q.AdmitOneOfEachFlow(math.MaxInt64)
		q.TryAcquire(large)
		q.TryAcquire(Ticket{Flows: new(Flows), Size: 1})
		time.AfterFunc(time.Second, func() { q.Release(large) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := q.Acquire(ctx, large); err != nil {
			t.Error(err)
		}
	})
}
