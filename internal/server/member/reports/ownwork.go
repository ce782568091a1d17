package reports

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/cputime"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// ownWorkSamples is how many samples, one per second, a report's OwnWork covers.
const ownWorkSamples = 4

// ownWork measures how busy the member keeps itself. It is safe for concurrent use.
type ownWork struct {
	store part.Store

	mu      sync.Mutex
	samples []workSample // oldest first
}

type workSample struct {
	at                time.Time
	cpu               time.Duration
	largeCommandSteps int64
}

func (w *ownWork) now() workSample {
	s := workSample{at: time.Now(), largeCommandSteps: w.store.LargeCommandSteps()}
	if budget.OwnsProcess.Load() { // otherwise the CPU time is also that of an application, or of other members
		s.cpu = cputime.Used()
	}
	return s
}

func (w *ownWork) sample() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.samples) == ownWorkSamples {
		w.samples = slices.Delete(w.samples, 0, 1)
	}
	w.samples = append(w.samples, w.now())
}

func (w *ownWork) report() (r diagnosis.OwnWork) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.samples) == 0 {
		return r
	}
	first, last := w.samples[0], w.now()
	r.AppliesLargeWrite = last.largeCommandSteps != first.largeCommandSteps
	if period := last.at.Sub(first.at); period >= sampleInterval {
		r.CPU = float64(last.cpu-first.cpu) / float64(period) / float64(runtime.GOMAXPROCS(0))
	}
	return r
}
