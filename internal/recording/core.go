package recording

import (
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// tapesMax bounds the concurrent recordings of one core, because each one slows down the core's goroutine.
	tapesMax = 4
	// panicFlushDelay is how long a recorded core delays a panic, so that the input that caused it gets written out.
	panicFlushDelay = 250 * time.Millisecond
)

var errPanicked = errors.New("the member's Raft core panicked")

// Core is a raft.Raft that can be recorded. Without a tape, the overhead is one comparison per input. It is not safe
// for concurrent use, and must not be moved after Init.
type Core struct {
	*raft.Raft
	tapes []*Tape // Invariant: nil if there is none.
	now   raft.Nanos
	rand  raft.Rand
	drawn []uint64 // the values that the core has drawn during this input
}

// Init is raft.New.
func (c *Core) Init(config raft.Config, s raft.LogState) (err error) {
	if c.rand = config.Rand; c.rand != nil {
		config.Rand = randFunc(func(n int) int { return int(c.draw(uint64(c.rand.IntN(n)))) })
	}
	c.Raft, err = raft.New(config, s)
	return err
}

type randFunc func(n int) int

// IntN implements raft.Rand.
func (f randFunc) IntN(n int) int { return f(n) }

// draw records a value that the core has requested. Recording the generator's state would not work, because the
// generator is shared.
func (c *Core) draw(n uint64) uint64 {
	if c.tapes != nil {
		c.drawn = append(c.drawn, n)
	}
	return n
}

// Record writes the core's state to t, followed by all inputs until t ends.
func (c *Core) Record(t *Tape) {
	if c.dropEnded(); len(c.tapes) == tapesMax {
		t.End(ErrBusy)
		return
	}
	t.head.Zero = time.Now().UnixNano() - int64(c.now)
	t.startPart(c)
	c.tapes = append(c.tapes, t)
}

// EndTapes ends all recordings. Call it when the core will get no more inputs.
func (c *Core) EndTapes(cause error) {
	for _, t := range c.tapes {
		t.End(cause)
	}
	c.tapes = nil
}

func (c *Core) dropEnded() {
	if c.tapes = slices.DeleteFunc(c.tapes, func(t *Tape) bool { return t.cause.Load() != nil }); len(c.tapes) == 0 {
		c.tapes = nil
	}
}

// record passes an input to the core, and records the step.
func (c *Core) record(in Input, silence raft.Silence) (o Outcome) {
	for _, t := range c.tapes {
		t.startStep(in) // before the call, after which the arguments belong to the core
	}
	c.drawn, o.Panicked = c.drawn[:0], true
	defer func() {
		if len(c.drawn) > 0 {
			o.Drawn = c.drawn
		}
		for _, t := range c.tapes {
			t.endStep(c, o)
		}
		if c.dropEnded(); o.Panicked {
			c.EndTapes(errPanicked)
			time.Sleep(panicFlushDelay)
		}
	}()
	return dispatch(c.Raft, in, func(id raft.NodeID) uint64 { return c.draw(silence(id)) })
}
