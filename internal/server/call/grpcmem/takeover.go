package grpcmem

import (
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// A handler that is blocked in a system call or on a mutex ignores its context, and grpc-go ends a call only when the
// handler returns. So a handler can allow another goroutine to take its call over. Exactly one of them responds.

// takeover decides who responds to a call.
type takeover struct {
	task any // written once, before responder
	// responder is nil for the handler, unclaimed, or a channel that the goroutine in TakeOver closes at its end.
	responder atomic.Pointer[chan struct{}]
	release   atomic.Pointer[func()]
}

var unclaimed = new(chan struct{})

// statusWriter is grpc-go's server stream. Its type is internal to grpc-go, so the compiler cannot check this.
type statusWriter interface{ WriteStatus(*status.Status) error }

// AllowTakeover makes Meter.Unclaimed return task until the call is claimed. A handler may call it once, and must then
// call Claim before it returns.
func (c *Call) AllowTakeover(task any) {
	c.task = task
	c.responder.Store(unclaimed)
}

// SetRelease registers an idempotent function for Release. It replaces an earlier one. c may be nil.
func (c *Call) SetRelease(release func()) {
	if c != nil {
		c.release.Store(&release)
	}
}

// Release frees what the handler or a takeover has reserved for its response, so that the other's fits. c may be nil.
func (c *Call) Release() {
	if c == nil {
		return
	}
	if release := c.release.Load(); release != nil {
		(*release)()
	}
}

// Claim reports whether the handler still has its call, and prevents a later takeover. Otherwise it waits for the end
// of the takeover: if the handler returned, grpc-go would end the call.
func (c *Call) Claim() bool {
	c.responder.CompareAndSwap(unclaimed, nil)
	done := c.responder.Load()
	if done != nil {
		<-*done
	}
	return done == nil
}

// IsTakenOver reports whether another goroutine responds in the handler's place. c may be nil.
func (c *Call) IsTakenOver() bool {
	if c == nil {
		return false
	}
	responder := c.responder.Load()
	return responder != nil && responder != unclaimed
}

// TakeOver ends the call with the result of respond, which cancels its context. It does nothing if the call is claimed.
func (c *Call) TakeOver(stream grpc.ServerStream, respond func() error) {
	writer, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(statusWriter)
	if !ok {
		c.conn.meter.warnOfNoTakeover()
		return
	}
	done := make(chan struct{})
	if !c.responder.CompareAndSwap(unclaimed, &done) {
		return
	}
	defer close(done)
	writer.WriteStatus(status.Convert(respond())) // it fails only if the client has gone
}

func (m *Meter) warnOfNoTakeover() {
	m.warnedOfNoTakeover.Do(func() {
		m.Logger.Warn("failed to take over a blocked call: this version of grpc-go has no compatible WriteStatus, so "+
			"reads wait for a stalled disk", "grpc-version", grpc.Version,
			"advice", "build with the version of google.golang.org/grpc in Balsa's go.mod, or upgrade Balsa")
	})
}

// Unclaimed returns the tasks of the calls that can be taken over.
func (m *Meter) Unclaimed() (tasks []any) {
	for key := range m.conns.Range {
		conn := key.(*Conn)
		conn.mu.Lock()
		for _, call := range conn.calls {
			if call.responder.Load() == unclaimed {
				tasks = append(tasks, call.task)
			}
		}
		conn.mu.Unlock()
	}
	return tasks
}
