package play

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/balsa-raft/balsa/sim/guided"
)

// Moment is what happens in one step of a run, or between two.
type Moment struct {
	Step  uint64            `json:"step"`
	At    time.Duration     `json:"t"`
	Deed  string            `json:"deed,omitempty"`  // what was done by hand
	Wrong string            `json:"wrong,omitempty"` // why that could not be
	Say   string            `json:"say,omitempty"`   // what the story says from here on
	Lines []json.RawMessage `json:"lines,omitempty"`
}

// source is a run that a Player plays. It writes the lines of its trace while it steps. A run of another kind, such as
// one of a real member's recorded inputs, needs these methods and a case in Run.open.
type source interface {
	Step() bool // false: it is over
	Do(deed string) error
	Now() time.Duration
	Steps() uint64
	Trace() uint64
	Close()
}

var _ source = (*guided.Run)(nil)

// Player plays one run.
type Player struct {
	Header json.RawMessage // the first line of the trace

	run   source
	lines bytes.Buffer // written since the last Moment
	deeds []Deed       // of the Run, and not done yet
	story *telling     // nil: there is none, or somebody has acted
	over  bool
}

// Open starts a run. Nothing has happened yet.
func Open(r Run) (p *Player, err error) {
	p = &Player{deeds: r.Deeds}
	if p.run, err = r.open(&p.lines); err != nil {
		return nil, err
	}
	p.Header = p.taken()[0]
	if r.Story != nil {
		p.story = &telling{Story: *r.Story, names: make(map[string]string)}
	}
	return p, nil
}

// taken returns the lines that were written since it was called last.
func (p *Player) taken() (lines []json.RawMessage) {
	for line := range bytes.Lines(bytes.Clone(p.lines.Bytes())) {
		lines = append(lines, json.RawMessage(bytes.TrimSpace(line)))
	}
	p.lines.Reset()
	return lines
}

// On lets the run go on until a virtual time, for so many steps at most, and returns what has happened.
func (p *Player) On(until time.Duration, steps int) (ms []Moment) {
	for ; steps > 0 && !p.over && p.run.Now() < until; steps-- {
		p.over = !p.run.Step()
		m := Moment{Step: p.run.Steps(), At: p.run.Now(), Lines: p.taken()}
		if len(m.Lines) > 0 {
			ms = append(ms, m)
		}
		for len(p.deeds) > 0 && p.deeds[0].Step <= p.run.Steps() {
			ms = append(ms, p.act(p.deeds[0].Do))
			p.deeds = p.deeds[1:]
		}
		ms = append(ms, p.tell(m.Lines)...)
	}
	return ms
}

// tell starts the story's beats that wait for these lines, or for the time that it is.
func (p *Player) tell(lines []json.RawMessage) (ms []Moment) {
	for p.story != nil {
		deeds, say, begins := p.story.next(&lines, p.run.Now(), p.Header)
		if !begins {
			break
		}
		for _, d := range deeds {
			ms = append(ms, p.act(d))
		}
		if say != "" {
			ms = append(ms, Moment{Step: p.run.Steps(), At: p.run.Now(), Say: say})
		}
	}
	return ms
}

// Skip lets the run go on up to a step, and forgets what happens until then.
func (p *Player) Skip(step uint64) {
	for !p.over && p.run.Steps() < step {
		p.On(1<<63-1, 1)
	}
}

// Do does something to the run, as guided.Deeds has it. The story, if there is one, is over then.
func (p *Player) Do(deed string) Moment {
	p.story = nil
	return p.act(deed)
}

func (p *Player) act(deed string) Moment {
	m := Moment{Step: p.run.Steps(), Deed: deed}
	if err := p.run.Do(deed); err != nil {
		m.Wrong = err.Error()
	}
	m.At, m.Lines = p.run.Now(), p.taken()
	return m
}

// Over reports whether the run has ended, and Told whether its story has.
func (p *Player) Over() bool { return p.over }
func (p *Player) Told() bool { return p.story == nil || len(p.story.Beats) == 0 }

// Trace returns a hash of all that has happened.
func (p *Player) Trace() uint64 { return p.run.Trace() }

// Close ends the run.
func (p *Player) Close() { p.run.Close() }
