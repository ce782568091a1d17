package recording

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Step is an input and its outcome.
type Step struct {
	Number uint64    // counted from 1, since the recording started
	Time   time.Time // by the member's clock
	// Input is nil where the replay loads the member's state from an image: at the start, and after dropped steps.
	// Number is then that of the previous step.
	Input  Input
	Missed uint64
	Values []string // prefixes of the first commands in Input
	Outcome
	Panic  string      // the replay's panic, if the member panicked too
	Status raft.Status // after the step
}

// Replay re-executes a recording step by step.
type Replay struct {
	Program  string // the version of the member's main module, known after the first step
	Release  string // such as "Balsa 0.8.0" or "Balsa 0.7.0 or earlier", likewise
	NoValues bool
	Ended    string // why the recording has ended, known after the last step

	frames *frameReader
	layout *layout
	d      decoder
	e      encoder
	core   *raft.Raft
	zero   time.Time
	step   Step     // the last step, or the one in progress
	drawn  []uint64 // the values that the core has drawn in this step
}

// NewReplay starts to read a recording.
func NewReplay(r io.Reader) (*Replay, error) {
	frames, err := newFrameReader(r)
	if err != nil {
		return nil, err
	}
	return &Replay{frames: frames}, nil
}

// Next replays the next step. After the last step of a complete recording it returns io.EOF. Other errors wrap
// ErrFormat, ErrDamaged or ErrCut, or are a *DivergedError or the reader's error. Any error ends the replay.
func (p *Replay) Next() (Step, error) {
	for len(p.d.b) == 0 {
		f, err := p.frames.next()
		if err != nil {
			return Step{}, err
		}
		switch p.d.b = f.body; f.kind {
		case kindEnd:
			p.Ended, p.d.b = string(f.body), nil
			if p.frames.read(1) == nil {
				return Step{}, p.frames.corruptionError(errors.New("bytes follow its end"))
			}
			return Step{}, io.EOF
		case kindImage:
			if loaded, err := p.loadImage(); loaded || err != nil {
				return p.step, err
			}
		}
	}
	err := p.replayStep()
	return p.step, err
}

// Terms returns the terms of the log's entries. They are valid until the next step.
func (p *Replay) Terms() []raft.TermRun { return *nestedField[[]raft.TermRun](p.core, "log", "runs") }

// ElectionTicks returns the member's election timeout.
func (p *Replay) ElectionTicks() int { return p.core.ElectionTicks() }

// loadImage starts a part, and reports whether it replaced the core. If no steps were dropped before the part, it
// instead checks that the replayed state equals the image.
func (p *Replay) loadImage() (loaded bool, err error) {
	var h head
	if p.d.get(currentLayout().head, &h); p.d.err != nil {
		return false, p.frames.corruptionError(p.d.err)
	}
	if p.layout, err = layoutOf(h); err != nil {
		return false, err
	}
	core := new(raft.Raft)
	p.d.get(p.layout.core, core)
	s := Step{Number: h.Steps}
	if catchPanic(func() { s.Status = core.Status() }) != "" || s.Status.Role > raft.Leader || len(p.d.b) > 0 {
		p.d.fail("invalid image of the Raft core")
	}
	if h.Steps < p.step.Number {
		p.d.fail("duplicate section")
	}
	if p.d.err != nil {
		return false, p.frames.corruptionError(p.d.err)
	}
	if p.core != nil {
		if s.Missed = h.Steps - p.step.Number; s.Missed == 0 {
			return false, p.compare(p.layout.core, "the state Raft", core, p.core, p.step.Outcome)
		}
	}
	*nestedField[raft.Rand](core, "config", "Rand") = randFunc(func(n int) int { return int(p.draw(uint64(n - 1))) })
	p.Program, p.Release = h.mainVersion(), h.release()
	p.NoValues, p.zero = h.NoValues, time.Unix(0, h.Zero)
	s.Time = p.zero.Add(time.Duration(h.Clock))
	p.core, p.step = core, s
	return true, nil
}

func (p *Replay) replayStep() error {
	var c call
	s := &p.step
	*s = Step{Number: s.Number + 1, Time: s.Time, Status: s.Status}
	if p.d.get(p.layout.call, &c); c.Input == nil {
		p.d.fail("a step has no input")
	}
	rest := p.d.b
	if p.d.get(p.layout.outcome, &s.Outcome); p.d.err != nil {
		return p.frames.corruptionError(p.d.err)
	}
	s.Input, s.Values, p.drawn = c.Input, c.Values, nil
	if clock, ok := c.Input.(Clock); ok {
		s.Time = p.zero.Add(time.Duration(clock.Now))
	}
	var got Outcome
	s.Panic = catchPanic(func() {
		got = dispatch(p.core, c.Input, func(raft.NodeID) uint64 { return p.draw(1<<64 - 1) })
		s.Status = p.core.Status()
	})
	if got.Drawn, got.Panicked = p.drawn, s.Panic != ""; got.Panicked && !s.Panicked {
		return p.diverged(got, "the replay panics where the member did not: "+s.Panic)
	}
	p.e.b = p.e.b[:0]
	if p.e.put(p.layout.outcome, &got); bytes.Equal(p.e.b, rest[:len(rest)-len(p.d.b)]) {
		return nil
	}
	return p.compare(p.layout.outcome, "Outcome", &s.Outcome, &got, got)
}

// draw returns the next value that the recorded core drew in this step. If that is missing or exceeds limit, the
// outcomes will differ.
func (p *Replay) draw(limit uint64) (n uint64) {
	if i := len(p.drawn); i < len(p.step.Drawn) {
		n = min(p.step.Drawn[i], limit)
	}
	p.drawn = append(p.drawn, n)
	return n
}

func (p *Replay) compare(s *shape, name string, want, got any, replayed Outcome) error {
	if detail := difference(s, name, reflect.ValueOf(want).Elem(), reflect.ValueOf(got).Elem()); detail != "" {
		return p.diverged(replayed, detail)
	}
	return nil
}

func (p *Replay) diverged(replayed Outcome, detail string) error {
	err := &DivergedError{Step: p.step, Replayed: replayed, Detail: detail}
	if p.Release != ownRelease() {
		err.OtherRelease = p.Release
	}
	return err
}

// catchPanic returns f's panic value as text, or "". The core asserts on its state and inputs, and here both come from
// an untrusted file.
func catchPanic(f func()) (text string) {
	defer func() {
		if r := recover(); r != nil {
			text = fmt.Sprint(r)
		}
	}()
	f()
	return ""
}
