package roundtrip

import "time"

const (
	// BatchesMax bounds the batches in flight in one Window.
	BatchesMax = 256
	// Beyond unpacedMax batches in flight, batchesPerRoundTrip start in each round trip. Otherwise a burst would fill
	// the window with batches of one, and the next request would wait for a whole round trip.
	unpacedMax, batchesPerRoundTrip = 32, 64
)

// Window decides when the next batch of requests may start. While no peer is Distant, one batch is in flight, and the
// requests that arrive meanwhile form the next. Otherwise batches are pipelined. One goroutine owns a Window.
type Window struct {
	estimator *Estimator
	inFlight  int
	startedAt time.Time // of the last batch
}

// NewWindow returns an empty window.
func NewWindow(e *Estimator) Window { return Window{estimator: e} }

// IsPipelined reports whether several batches may be in flight.
func (w *Window) IsPipelined() bool { return w.estimator.Longest() >= Distant }

// Start records that a batch has started.
func (w *Window) Start() {
	w.inFlight++
	w.startedAt = time.Now()
}

// Finish records that a batch has finished.
func (w *Window) Finish() { w.inFlight-- }

// IsOpen reports whether a batch may start now. If not, ask again when a batch has finished, or when retry fires.
func (w *Window) IsOpen() (open bool, retry <-chan time.Time) {
	switch {
	case w.inFlight == 0:
		return true, nil
	case !w.IsPipelined(), w.inFlight >= BatchesMax:
		return false, nil
	}
	wait := w.estimator.Longest()/batchesPerRoundTrip - time.Since(w.startedAt)
	if w.inFlight < unpacedMax || wait <= 0 {
		return true, nil
	}
	return false, time.After(wait)
}

// Admit is IsOpen for a select: it returns requests if the window is open, and otherwise nil.
func Admit[T any](w *Window, requests <-chan T) (admitted <-chan T, retry <-chan time.Time) {
	open, retry := w.IsOpen()
	if !open {
		return nil, retry
	}
	return requests, nil
}
