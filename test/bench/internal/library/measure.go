package library

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// CommandBytes is the default size of a command.
const CommandBytes = 128

// commands generates distinct commands of one size. Each is a separate allocation, as in an application, so a system
// that retains commands pays for that.
type commands struct {
	payload int
	n       atomic.Uint64
}

func (c *commands) next() []byte {
	b := make([]byte, c.payload)
	var number [8]byte
	binary.LittleEndian.PutUint64(number[:], c.n.Add(1))
	copy(b, number[:])
	return b
}

// drive runs a closed loop, and charges it with the CPU time and the allocations of this process, callers included.
func drive(op load.Op, callers int, length time.Duration) load.Result {
	runtime.GC() // earlier garbage must not count
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu := load.OwnCPU()
	r := load.Load{Op: op, Clients: callers, Length: length}.Run(context.Background())
	cpu = load.OwnCPU() - cpu
	runtime.ReadMemStats(&after)
	r.CPUusPerOp = r.PerOp(load.Micros(cpu))
	r.BytesPerOp = r.PerOp(float64(after.TotalAlloc - before.TotalAlloc))
	r.AllocsPerOp = r.PerOp(float64(after.Mallocs - before.Mallocs))
	return r
}

// Workload is the set of runs that every system performs.
type Workload struct {
	Ops     []string
	Callers []int
	Payload int
	WarmUp  time.Duration
	Length  time.Duration // of a run
}

// Measure starts a system in dir, performs the whole workload, and reports each run. At the end every member must have
// applied all acknowledged writes.
func Measure(s System, dir string, w Workload, use func(load.Result) error) (err error) {
	c, err := s.start(dir)
	if err != nil {
		return fmt.Errorf("%s does not start: %w", s.Name, err)
	}
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: w.Payload}
	acknowledged := uint64(0)
	for _, op := range w.Ops {
		do := c.operation(op, made.next)
		if do == nil {
			continue
		}
		for _, conc := range w.Callers {
			warm := drive(do, conc, w.WarmUp)
			r := drive(do, conc, w.Length)
			if op != OpRead {
				acknowledged += uint64(warm.Done + r.Done)
			}
			r.Op = op
			if err := use(r); err != nil {
				return err
			}
		}
	}
	return awaitApplied(c, acknowledged, load.Grace)
}

// awaitApplied waits until every member has applied all acknowledged writes. Only then are the figures valid.
func awaitApplied(c *group, acknowledged uint64, timeout time.Duration) error {
	if c.applied == nil {
		return nil
	}
	deadline := time.Now().Add(timeout)
	for i := 0; i < len(c.applied()); {
		if c.applied()[i] >= acknowledged {
			i++
			continue
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d writes were acknowledged, but member %d has applied %d",
				acknowledged, i+1, c.applied()[i])
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}
