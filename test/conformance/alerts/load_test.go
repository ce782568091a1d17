package alerts

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// load is a normal client workload. A watch and a lease on each member stay open throughout.
type load struct {
	c      *cluster
	halves int // half minutes simulated so far
}

func (c *cluster) load(t *testing.T) *load {
	t.Helper()
	for _, m := range c.members {
		m.last(t)
	}
	return &load{c: c}
}

// last opens the long-lived watch and lease. The client library reopens them after a restart.
func (m *member) last(t *testing.T) {
	t.Helper()
	lease, err := m.calls.Grant(t.Context(), 600)
	if err != nil {
		t.Fatal(err)
	}
	alive, err := m.calls.KeepAlive(t.Context(), lease.ID)
	if err != nil {
		t.Fatal(err)
	}
	changes := m.calls.Watch(clientv3.WithRequireLeader(t.Context()), "k", clientv3.WithPrefix())
	go func() {
		for range alive {
		}
	}()
	go func() {
		for range changes {
		}
	}()
}

// halfMinute runs half a minute's workload on every running member. All of it must succeed.
func (l *load) halfMinute(t *testing.T) {
	t.Helper()
	l.halves++
	var all sync.WaitGroup
	for _, m := range l.c.running() {
		all.Go(func() {
			if err := m.ordinary(t.Context(), l.halves); err != nil {
				t.Errorf("%s: %v", m.Name, err)
			}
		})
	}
	all.Wait()
}

// ordinary sends half a minute's requests to one member.
func (m *member) ordinary(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	key := func(i int) string { return fmt.Sprintf("k/%s/%d", m.Name, i) }
	value := fmt.Sprintf("%0100d", n)
	for i := range 5 {
		if _, err := m.calls.Put(ctx, key(i), value); err != nil {
			return fmt.Errorf("put: %w", err)
		}
		if _, err := m.calls.Get(ctx, key(i)); err != nil {
			return fmt.Errorf("get: %w", err)
		}
		if _, err := m.calls.Get(ctx, "k/", clientv3.WithPrefix(), clientv3.WithSerializable()); err != nil {
			return fmt.Errorf("serializable get: %w", err)
		}
	}
	unchanged := clientv3.Compare(clientv3.Value(key(0)), "=", value)
	txn := m.calls.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key(1), value)).Else(clientv3.OpGet(key(0)))
	if _, err := txn.Commit(); err != nil {
		return fmt.Errorf("txn: %w", err)
	}
	if _, err := m.calls.Delete(ctx, key(2)); err != nil {
		return fmt.Errorf("delete: %w", err)
	}
	lease, err := m.calls.Grant(ctx, 60)
	if err != nil {
		return fmt.Errorf("grant: %w", err)
	}
	if _, err := m.calls.Put(ctx, key(3), value, clientv3.WithLease(lease.ID)); err != nil {
		return fmt.Errorf("put with a lease: %w", err)
	}
	if _, err := m.calls.KeepAliveOnce(ctx, lease.ID); err != nil {
		return fmt.Errorf("keep alive: %w", err)
	}
	if _, err := m.calls.Revoke(ctx, lease.ID); err != nil {
		return fmt.Errorf("revoke: %w", err)
	}
	return m.watchBriefly(ctx)
}

// watchBriefly waits for one change, and ends the call by canceling its context, as most applications do.
func (m *member) watchBriefly(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	key := "w/" + m.Name
	changes := m.calls.Watch(ctx, key, clientv3.WithCreatedNotify())
	<-changes
	if _, err := m.calls.Put(ctx, key, "v"); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	select {
	case <-changes:
		return nil
	case <-time.After(patience):
		return errors.New("a watch has missed a change")
	}
}

// compact removes all revisions but the newest.
func (m *member) compact(t *testing.T) {
	t.Helper()
	now, err := m.calls.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.calls.Compact(t.Context(), now.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
}
