package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// Listener is the accept queue of one group, or the queue that all groups share.
type Listener struct {
	t      *Transport
	group  raft.GroupID
	shared *Listener       // queues streams for groups that never had a listener; nil in that queue, and for admin
	slots  chan struct{}   // semaphore: one slot per stream that is not accepted yet
	ready  chan net.Conn   // never full: each queued stream holds a slot
	ctx    context.Context // ends when the listener is closed
	cancel context.CancelFunc
	once   sync.Once
}

// acceptQueues routes peer streams to listeners.
type acceptQueues struct {
	mu sync.Mutex
	// byGroup keeps nil for a group whose listener was closed, so that no other group accepts its streams.
	byGroup map[raft.GroupID]*Listener
	shared  *Listener // nil while open is zero
	open    int       // listeners that accept from shared
}

// backlogMax bounds the streams that wait in one accept queue.
const backlogMax = 64

var (
	errNoListener  = errors.New("the application on this member is not accepting peer streams")
	errBacklogFull = fmt.Errorf("accept backlog is full: %d peer streams are waiting for the application on "+
		"this member", backlogMax)
)

// Listener returns the listener for streams that peers open with Dial. Streams are rejected while no listener is open.
// There is one listener at a time: while it is open, every call returns it. Once the listener or the transport is
// closed, Accept fails with an error that wraps net.ErrClosed.
func (t *Transport) Listener() *Listener { return t.GroupListener(context.Background(), 0) }

// GroupListener is Listener for the streams that peers open with DialGroup. It is closed when ctx ends.
// Streams for a group that has never had a listener go to any listener that accepts. The number 1<<48 is reserved for
// package admin, whose streams never mix with the application's.
func (t *Transport) GroupListener(ctx context.Context, group raft.GroupID) *Listener {
	if ctx.Err() != nil {
		return t.newListener(ctx) // closed, and must not replace the listener of a later caller
	}
	q := &t.queues
	q.mu.Lock()
	defer q.mu.Unlock()
	if l := q.byGroup[group]; l != nil && !l.isClosed() {
		return l
	}
	if q.byGroup == nil {
		q.byGroup = map[raft.GroupID]*Listener{}
	}
	if group == peerquery.AdminRoute {
		l := t.newListener(ctx)
		q.byGroup[group] = l
		context.AfterFunc(l.ctx, func() { l.Close() })
		return l
	}
	q.open++
	if q.shared == nil {
		q.shared = t.newListener(context.Background())
	}
	l := t.newListener(ctx)
	l.group, l.shared, q.byGroup[group] = group, q.shared, l
	context.AfterFunc(l.ctx, func() { l.Close() })
	return l
}

func (t *Transport) newListener(ctx context.Context) *Listener {
	l := &Listener{t: t, slots: make(chan struct{}, backlogMax), ready: make(chan net.Conn, backlogMax)}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

// of returns the queue for the streams of a group, or nil.
func (q *acceptQueues) of(group raft.GroupID) *Listener {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l, known := q.byGroup[group]; known || group == peerquery.AdminRoute {
		return l
	}
	return q.shared
}

// remove unregisters a closed listener, and reports whether it was the last one.
func (q *acceptQueues) remove(l *Listener) (last bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byGroup[l.group] == l {
		q.byGroup[l.group] = nil
	}
	q.open--
	if q.open == 0 {
		q.shared = nil
	}
	return q.open == 0
}

// Accept waits for the next peer stream.
func (l *Listener) Accept() (net.Conn, error) {
	var shared chan net.Conn
	if l.shared != nil {
		shared = l.shared.ready
	}
	if !l.isClosed() {
		select {
		case c := <-l.ready:
			l.release()
			return c, nil
		case c := <-shared:
			l.shared.release()
			return c, nil
		case <-l.ctx.Done():
		case <-l.t.ctx.Done():
		}
	}
	return nil, fmt.Errorf("transport: peer stream listener is closed: %w", net.ErrClosed)
}

// Close closes the queued streams, unless another listener can accept them. Accepted streams stay open.
func (l *Listener) Close() error {
	l.cancel()
	l.once.Do(func() {
		if l.shared == nil {
			return
		}
		last := l.t.queues.remove(l)
		if last {
			l.shared.Close()
		}
	})
	l.closeQueued()
	return nil
}

// Addr returns the address on which this member listens for peers.
func (l *Listener) Addr() net.Addr { return l.t.listeners[0].Addr() }

func (l *Listener) isClosed() bool { return l.ctx.Err() != nil || l.t.ctx.Err() != nil }

// reserve takes a slot for a stream. l is nil if there is no listener.
func (l *Listener) reserve() error {
	if l == nil || l.isClosed() {
		return errNoListener
	}
	select {
	case l.slots <- struct{}{}:
		return nil
	default:
		return errBacklogFull
	}
}

func (l *Listener) release() { <-l.slots }

// deliver queues a stream that has reserved a slot.
func (l *Listener) deliver(c net.Conn) {
	l.ready <- c
	if l.isClosed() {
		l.closeQueued() // Close may have drained the queue before c was added
	}
}

// closeQueued closes all queued streams.
func (l *Listener) closeQueued() {
	for {
		select {
		case c := <-l.ready:
			l.release()
			c.Close()
		default:
			return
		}
	}
}
