package writes

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// simulatedLog applies writes in order, at a rate, and completes each a delay later.
type simulatedLog struct {
	bytesPerSecond int64
	delay          time.Duration

	mu     sync.Mutex
	freeAt time.Time
}

func (l *simulatedLog) write(ctx context.Context, w *window, account *budget.Account, size int64) error {
	a, err := w.enter(ctx, account, size, size)
	if err != nil {
		return err
	}
	l.mu.Lock()
	if now := time.Now(); l.freeAt.Before(now) {
		l.freeAt = now
	}
	l.freeAt = l.freeAt.Add(time.Duration(size * int64(time.Second) / l.bytesPerSecond))
	doneAt := l.freeAt.Add(l.delay)
	l.mu.Unlock()
	time.Sleep(time.Until(doneAt))
	w.leave(a)
	return nil
}

const testTimeout = 7 * time.Second

func newTestWindow() (w *window, open func(*fair.Ledger) *budget.Account) {
	b := &budget.Budget{}
	b.SetCapacity(1 << 30)
	return newWindow(b, testTimeout), func(client *fair.Ledger) *budget.Account {
		a := &budget.Account{}
		a.Open(b, client)
		return a
	}
}

// TestWindow: on any disk and network, an import gets the whole throughput, and delays a small write only briefly. That
// write comes from the same client.
func TestWindow(t *testing.T) {
	for name, log := range map[string]*simulatedLog{
		"small disk": {bytesPerSecond: 20e6, delay: 2 * time.Millisecond},
		"fast disk":  {bytesPerSecond: 200e6, delay: time.Millisecond},
		"WAN":        {bytesPerSecond: 40e6, delay: 80 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size, seconds = 50_000, 10
				w, open := newTestWindow()
				client := &fair.Ledger{}
				ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
				defer cancel()
				var importers sync.WaitGroup
				for range 500 {
					importers.Go(func() {
						for ctx.Err() == nil && log.write(ctx, w, open(client), size) == nil {
						}
					})
				}
				var slowest time.Duration
				for ctx.Err() == nil {
					started := time.Now()
					log.write(t.Context(), w, open(client), 100)
					slowest = max(slowest, time.Since(started))
					time.Sleep(50 * time.Millisecond)
				}
				importers.Wait()
				if share := float64(w.completed.Load()) / float64(seconds*log.bytesPerSecond); share < 0.85 {
					t.Errorf("the import got %.2f of the throughput", share)
				}
				if slowest > 5*log.delay+3*queueingAllowed {
					t.Errorf("a small write took %v", slowest)
				}
			})
		})
	}
}

// TestDeadlineInTheQueue: a write is refused only if others were applied meanwhile. An outage is no client's fault.
func TestDeadlineInTheQueue(t *testing.T) {
	for isStalled, want := range map[bool]error{true: context.DeadlineExceeded, false: errQueueFull} {
		synctest.Test(t, func(t *testing.T) {
			w, open := newTestWindow()
			account := open(&fair.Ledger{})
			account.Force(8 << 20)
			w.enter(t.Context(), account, 1<<20, 1<<20)
			other, _ := w.enter(t.Context(), open(&fair.Ledger{}), 1, 1)
			time.AfterFunc(time.Second, func() {
				if account.Used() != 2<<20 {
					t.Errorf("a waiting write holds %d bytes", account.Used())
				}
				if !isStalled {
					w.leave(other)
				}
			})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			if _, err := w.enter(ctx, account, 1<<20, 1<<20); err != want || account.Used() != 8<<20 {
				t.Errorf("got %v, want %v; it holds %d bytes", err, want, account.Used())
			}
		})
	}
}

// TestAbandonedWritesStayInTheWindow: they are still in the log.
func TestAbandonedWritesStayInTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, open := newTestWindow()
		account := open(&fair.Ledger{})
		first, _ := w.enter(t.Context(), account, 1, windowMin)
		w.abandon(first)
		next, err := w.enter(t.Context(), account, 1, windowMin)
		if waited := next.at.Sub(first.at); err != nil || waited != 2*queueingAllowed {
			t.Errorf("the next write has waited %v: %v", waited, err)
		}
	})
}

// TestWindowShrinksForAnotherClient: it waits much less than the importer's own small writes do in TestWindow.
func TestWindowShrinksForAnotherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &simulatedLog{bytesPerSecond: 50e6, delay: 2 * time.Millisecond}
		w, open := newTestWindow()
		importer, other := &fair.Ledger{}, &fair.Ledger{}
		ctx, cancel := context.WithCancel(t.Context())
		var importers sync.WaitGroup
		defer importers.Wait()
		defer cancel()
		for range 200 {
			importers.Go(func() {
				for ctx.Err() == nil && log.write(ctx, w, open(importer), 50_000) == nil {
				}
			})
		}
		var took time.Duration
		for range 5 {
			time.Sleep(200 * time.Millisecond)
			started := time.Now()
			log.write(t.Context(), w, open(other), 100)
			took = time.Since(started)
		}
		if took > queueingAllowed*3/4 {
			t.Errorf("the other client's last write took %v", took)
		}
	})
}

// TestWindowForgetsAStall: during an import no write is alone, so the others have to correct the unloaded latency.
func TestWindowForgetsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, open := newTestWindow()
		account := open(&fair.Ledger{})
		writeWith := func(delay time.Duration) {
			for range 20 {
				(&simulatedLog{bytesPerSecond: 50e6, delay: delay}).write(t.Context(), w, account, 100)
			}
		}
		writeWith(20 * time.Millisecond)
		w.enter(t.Context(), account, 1, 2*unloadedBytes)
		writeWith(time.Millisecond)
		if w.unloaded > 2*time.Millisecond {
			t.Errorf("writes take 1ms behind another, and are expected to take %v alone", w.unloaded)
		}
	})
}
