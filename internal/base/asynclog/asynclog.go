// Package asynclog puts a bounded queue in front of a slog.Handler, so that no caller waits for log output.
//
// Lines keep their order, time and source. A full queue drops its oldest lines, except for the last error, and reports
// their number when output resumes. A queue has a goroutine only while it has lines.
package asynclog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// New returns a logger that writes to all outputs. Each has its own queue, so a blocked one delays no other.
//
// flush waits until the queued lines are written. It drops the backlog of an output that needs more than FlushTimeout,
// and gives up on one whose write has been blocked for that long. The logger remains usable.
func New(outputs ...slog.Handler) (_ *slog.Logger, flush func()) {
	h := &handler{}
	for _, next := range outputs {
		q := &queue{root: next}
		h.queues, h.outputs = append(h.queues, q), append(h.outputs, output{next, q})
	}
	return slog.New(h), h.flush
}

// Wrap is New for l, or for slog.Default if l is nil. If l already has a queue, flushing is left to its creator.
func Wrap(l *slog.Logger) (_ *slog.Logger, flush func()) {
	if l == nil {
		l = slog.Default()
	}
	if queuesOf(l) != nil {
		return l, func() {}
	}
	return New(l.Handler())
}

// Flush is the flush of the function that has created l's queues. It does nothing if l has none.
func Flush(l *slog.Logger) {
	if h, ok := l.Handler().(*handler); ok {
		h.flush()
	}
}

// Tee adds an output without a queue, which must never block. l must be from New or Wrap.
func Tee(l *slog.Logger, direct slog.Handler) *slog.Logger {
	h := l.Handler().(*handler)
	return slog.New(&handler{h.queues, append(slices.Clip(h.outputs), output{next: direct})})
}

// Dropped returns the number of lines that l's outputs have dropped, or failed to write.
func Dropped(l *slog.Logger) (lines uint64) {
	for _, q := range queuesOf(l) {
		lines += q.dropped.Load()
	}
	return lines
}

// Blocked returns the age of l's oldest unfinished write.
func Blocked(l *slog.Logger) (age time.Duration) {
	for _, q := range queuesOf(l) {
		_, blocked := q.progress()
		age = max(age, blocked)
	}
	return age
}

func queuesOf(l *slog.Logger) []*queue {
	if h, ok := l.Handler().(*handler); ok {
		return h.queues
	}
	return nil
}

// handler is immutable.
type handler struct {
	queues  []*queue
	outputs []output
}

type output struct {
	next  slog.Handler
	queue *queue // nil: see Tee
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return slices.ContainsFunc(h.outputs, func(o output) bool { return o.next.Enabled(ctx, level) })
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	for _, o := range h.outputs {
		switch {
		case !o.next.Enabled(ctx, r.Level):
		case o.queue == nil:
			o.next.Handle(ctx, r.Clone()) // slog.Logger would ignore the error too
		default:
			o.queue.put(newLine(o.next, r))
		}
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.derive(func(next slog.Handler) slog.Handler { return next.WithAttrs(slices.Clone(attrs)) })
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return h.derive(func(next slog.Handler) slog.Handler { return next.WithGroup(name) })
}

func (h *handler) derive(with func(slog.Handler) slog.Handler) *handler {
	derived := &handler{queues: h.queues}
	for _, o := range h.outputs {
		derived.outputs = append(derived.outputs, output{with(o.next), o.queue})
	}
	return derived
}

func (h *handler) flush() {
	var flushing sync.WaitGroup
	for _, q := range h.queues {
		flushing.Go(q.flush)
	}
	flushing.Wait()
}
