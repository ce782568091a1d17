// Package ratelog bounds how often a message is logged. It is for events that a client or a peer can cause at any rate,
// such as rejected connections. Without a bound they could fill the disk and hide every other message.
package ratelog

import (
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"
)

// A zero Limiter allows Burst messages per Period.
const (
	Period = 10 * time.Second
	Burst  = 10
)

// Limiter is a fixed-window rate limiter for one kind of message. The zero value is ready to use. It is safe for
// concurrent use.
type Limiter struct {
	// Single allows one message per Period instead of Burst.
	Single bool

	mu         sync.Mutex
	windowEnd  time.Time
	logged     int // in the current window
	suppressed int // since the last message
}

// Allow reports whether a message may be logged now, and if so, how many were suppressed since the last one.
func (l *Limiter) Allow() (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); !now.Before(l.windowEnd) {
		l.windowEnd, l.logged = now.Add(Period), 0
	}
	if l.logged == Burst || l.Single && l.logged == 1 {
		l.suppressed++
		return 0, false
	}
	l.logged++
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

// WindowEnd returns when the current window ends.
func (l *Limiter) WindowEnd() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.windowEnd
}

// Log calls write, a method of a slog.Logger, if the limit allows it. It adds the number of suppressed messages.
func (l *Limiter) Log(write func(msg string, args ...any), msg string, args ...any) {
	suppressed, ok := l.Allow()
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "others-since-the-last-line", suppressed)
	}
	write(msg, args...)
}

const (
	dedupPeriod = time.Minute
	// dedupKeysMax bounds the distinct warnings per period. Further ones are dropped.
	dedupKeysMax = 256
)

// Dedup logs each distinct warning at most once per minute, and a bounded number of distinct warnings per minute. It is
// safe for concurrent use.
type Dedup struct {
	logger *slog.Logger

	mu   sync.Mutex
	seen map[string]*entry
}

type entry struct {
	logged     time.Time
	suppressed int
}

// NewDedup returns a Dedup that writes to logger.
func NewDedup(logger *slog.Logger) *Dedup { return &Dedup{logger: logger, seen: map[string]*entry{}} }

// Warn logs a warning unless the same message with the same arguments was logged in the last minute.
func (d *Dedup) Warn(msg string, args ...any) {
	suppressed, ok := d.allow(fmt.Sprint(append([]any{msg}, args...)...), time.Now())
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "leftOut", suppressed)
	}
	d.logger.Warn(msg, args...)
}

func (d *Dedup) allow(key string, now time.Time) (suppressed int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.seen[key]
	if e == nil {
		// The remote side chooses part of the key, so the map would otherwise grow without bound.
		if len(d.seen) >= dedupKeysMax {
			maps.DeleteFunc(d.seen, func(_ string, e *entry) bool { return now.Sub(e.logged) >= dedupPeriod })
			if len(d.seen) == dedupKeysMax {
				return 0, false
			}
		}
		d.seen[key] = &entry{logged: now}
		return 0, true
	}
	if now.Sub(e.logged) < dedupPeriod {
		e.suppressed++
		return 0, false
	}
	suppressed = e.suppressed
	*e = entry{logged: now}
	return suppressed, true
}
