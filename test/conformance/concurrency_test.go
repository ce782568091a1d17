package conformance

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// TestConcurrency runs etcd's concurrency package (locks, elections and STM) while members are killed and leadership is
// transferred. Mutual exclusion must hold, and everything must still work afterwards.
func TestConcurrency(t *testing.T) {
	t.Parallel() // it has its own clusters, and mostly waits
	needs(t, leaseMethods...)
	c := newDynamicCluster(t, "conc", balsaServer())
	c.startThree(t)
	client := c.at(t, three...)
	locks := locks{sessions: newSessions(t, client, 3), holder: make(chan struct{}, 1)}
	elections := elections{sessions: newSessions(t, client, 3)}
	observed := elections.observe(t, client)
	accounts := newAccounts(t, client)
	c.during(t, 8, func(n int) {
		switch {
		case n < 3:
			locks.use(t, n)
		case n < 6:
			elections.participate(t, n-3)
		default:
			accounts.move(t)
		}
	})
	accounts.check(t)
	locks.check(t)
	elections.check(t, observed)
	for _, s := range append(locks.sessions, elections.sessions...) {
		if s.lost.Load() > 0 {
			say("%s: a session was lost %d times", t.Name(), s.lost.Load())
		}
	}
	say("%s: %d times locked, %d times elected, %d of them observed, %d transfers", t.Name(), locks.taken.Load(),
		elections.won.Load(), len(observed()), accounts.moved.Load())
}

// sessionTTL, in seconds, is longer than the cluster is ever without a leader.
const sessionTTL = 15

// session is a concurrency.Session that is recreated when it is lost.
type session struct {
	client *clientv3.Client
	now    *concurrency.Session
	lost   atomic.Int64
}

func newSessions(t *testing.T, client *clientv3.Client, n int) []*session {
	var all []*session
	for range n {
		s := &session{client: client}
		all = append(all, s)
		t.Cleanup(func() {
			if s.now != nil {
				s.now.Close()
			}
		})
	}
	return all
}

// open returns the session, or nil if there is none at the moment.
func (s *session) open(t *testing.T) *concurrency.Session {
	if s.now != nil {
		select {
		case <-s.now.Done():
			s.lost.Add(1)
		default:
			return s.now
		}
	}
	// Use the whole test's context, because it keeps the session's lease alive.
	now, err := concurrency.NewSession(s.client, concurrency.WithTTL(sessionTTL), concurrency.WithContext(t.Context()))
	if err != nil {
		s.now = nil
		return nil
	}
	s.now = now
	return now
}

// isAlive reports whether the session still has its lease. Without it, the session holds no locks.
func isAlive(s *concurrency.Session) bool {
	select {
	case <-s.Done():
		return false
	default:
		return true
	}
}

// locks is one lock for which all clients contend.
type locks struct {
	sessions []*session
	holder   chan struct{}
	taken    atomic.Int64
}

func (l *locks) use(t *testing.T, n int) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	s := l.sessions[n].open(t)
	if s == nil {
		return
	}
	m := concurrency.NewMutex(s, "lock")
	if m.Lock(ctx) != nil {
		l.release(t, m)
		return
	}
	select {
	case l.holder <- struct{}{}:
		time.Sleep(time.Duration(rand.IntN(5)) * time.Millisecond)
		l.taken.Add(1)
		<-l.holder
	default:
		if isAlive(s) {
			t.Errorf("%s holds the lock, and another one does", m.Key())
		}
	}
	l.release(t, m)
}

// release unlocks. It retries if the cluster does not respond, because the key remains for as long as the session
// lives.
func (l *locks) release(t *testing.T, m *concurrency.Mutex) {
	for range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		err := m.Unlock(ctx)
		cancel()
		if err == nil || errors.Is(err, concurrency.ErrLockReleased) {
			return
		}
	}
	t.Errorf("%s is not released", m.Key())
}

// check acquires the lock once more, with a new session.
func (l *locks) check(t *testing.T) {
	if l.taken.Load() == 0 {
		t.Errorf("the lock was never taken")
	}
	s, err := concurrency.NewSession(l.sessions[0].client)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	m := concurrency.NewMutex(s, "lock")
	if err := m.Lock(ctx); err != nil {
		t.Errorf("the lock is not free: %v", err)
	}
	other, err := concurrency.NewSession(l.sessions[0].client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := concurrency.NewMutex(other, "lock").TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
		t.Errorf("a lock that is held is tried: %v", err)
	}
	if err := m.Unlock(ctx); err != nil {
		t.Error(err)
	}
}

// elections is one election in which each client campaigns, proclaims and resigns.
type elections struct {
	sessions []*session
	won      atomic.Int64
	leads    atomic.Int64
}

func (e *elections) participate(t *testing.T, n int) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	s := e.sessions[n].open(t)
	if s == nil {
		return
	}
	election := concurrency.NewElection(s, "election")
	value := fmt.Sprintf("%d/%d", n, e.won.Load())
	if election.Campaign(ctx, value) != nil {
		e.resign(t, election)
		return
	}
	if e.leads.Add(1) > 1 && isAlive(s) {
		t.Errorf("%s leads, and another one does", value)
	}
	e.won.Add(1)
	_ = election.Proclaim(ctx, value+" again")
	time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
	e.leads.Add(-1)
	e.resign(t, election)
}

func (e *elections) resign(t *testing.T, election *concurrency.Election) {
	for range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		err := election.Resign(ctx)
		cancel()
		if err == nil {
			return
		}
	}
	t.Errorf("%s does not resign", election.Key())
}

// observe follows which candidates are elected.
func (e *elections) observe(t *testing.T, client *clientv3.Client) (observed func() []string) {
	s, err := concurrency.NewSession(client, concurrency.WithTTL(sessionTTL))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	var mu sync.Mutex
	var all []string
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	go func() {
		for ctx.Err() == nil { // the channel is closed when a request fails
			for r := range concurrency.NewElection(s, "election").Observe(ctx) {
				mu.Lock()
				all = append(all, string(r.Kvs[0].Value))
				mu.Unlock()
			}
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return append([]string(nil), all...)
	}
}

// check elects a leader once more, and checks that observers see it.
func (e *elections) check(t *testing.T, observed func() []string) {
	s, err := concurrency.NewSession(e.sessions[0].client)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	election := concurrency.NewElection(s, "election")
	if err := election.Campaign(ctx, "the last one"); err != nil {
		t.Fatalf("no candidate was elected: %v", err)
	}
	if r, err := election.Leader(ctx); err != nil || string(r.Kvs[0].Value) != "the last one" {
		t.Errorf("elected is %v, %v", r, err)
	}
	for ctx.Err() == nil {
		if all := observed(); len(all) > 0 && all[len(all)-1] == "the last one" {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Errorf("the election is not observed")
}

// accounts are keys between which transactions move money. The sum never changes.
type accounts struct {
	client *clientv3.Client
	moved  atomic.Int64
}

const (
	accountsAll    = 10
	initialBalance = 100
)

func account(i int) string { return fmt.Sprintf("account/%d", i) }

func newAccounts(t *testing.T, client *clientv3.Client) *accounts {
	for i := range accountsAll {
		if _, err := client.Put(t.Context(), account(i), strconv.Itoa(initialBalance)); err != nil {
			t.Fatal(err)
		}
	}
	return &accounts{client: client}
}

func (a *accounts) move(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	from, to := rand.IntN(accountsAll), rand.IntN(accountsAll)
	if from == to {
		return
	}
	isolation := concurrency.Isolation(rand.IntN(2)) // serializable reads, with and without a snapshot
	_, err := concurrency.NewSTM(a.client, func(s concurrency.STM) error {
		has, _ := strconv.Atoi(s.Get(account(from)))
		gets, _ := strconv.Atoi(s.Get(account(to)))
		amount := rand.IntN(has + 1)
		s.Put(account(from), strconv.Itoa(has-amount))
		s.Put(account(to), strconv.Itoa(gets+amount))
		return nil
	}, concurrency.WithAbortContext(ctx), concurrency.WithIsolation(isolation))
	if err == nil {
		a.moved.Add(1)
	}
}

func (a *accounts) check(t *testing.T) {
	r, err := a.client.Get(t.Context(), "account/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	sum := 0
	for _, kv := range r.Kvs {
		n, err := strconv.Atoi(string(kv.Value))
		if err != nil {
			t.Errorf("%s: %v", kv.Key, err)
		}
		sum += n
	}
	if sum != accountsAll*initialBalance || a.moved.Load() == 0 {
		t.Errorf("after %d transfers the sum is %d, want %d", a.moved.Load(), sum, accountsAll*initialBalance)
	}
}
