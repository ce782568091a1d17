package play

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/guided"
)

// Moment is what happens in one step of a run, or between two.
type Moment struct {
	Step  uint64            `json:"step"`
	At    time.Duration     `json:"t"`
	Deed  string            `json:"deed,omitempty"`  // the user's action
	Wrong string            `json:"wrong,omitempty"` // why the action failed
	Say   string            `json:"say,omitempty"`   // the story's narration from here on
	Lines []json.RawMessage `json:"lines,omitempty"`
}

// source is a run that a Player plays. It writes its trace lines as it steps. Another kind of run, such as the replay
// of a real member's recorded inputs, needs these methods and a case in Run.open.
type source interface {
	Step() bool // false once the run is over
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
	deeds []Deed       // the Run's remaining actions
	story *activeStory // nil if there is no story, or the user has acted
	over  bool
}

// Open creates a run, which is paused before its first step.
func Open(r Run) (p *Player, err error) {
	p = &Player{deeds: r.Deeds}
	if p.run, err = r.open(&p.lines); err != nil {
		return nil, err
	}
	p.Header = p.takeLines()[0]
	if r.Story != nil {
		p.story = &activeStory{Story: *r.Story, names: make(map[string]string)}
	}
	return p, nil
}

// takeLines returns the lines written since the previous call.
func (p *Player) takeLines() (lines []json.RawMessage) {
	for line := range bytes.Lines(bytes.Clone(p.lines.Bytes())) {
		lines = append(lines, json.RawMessage(bytes.TrimSpace(line)))
	}
	p.lines.Reset()
	return lines
}

// On advances the run until the given simulated time, by at most the given number of steps, and returns what happened.
func (p *Player) On(until time.Duration, steps int) (ms []Moment) {
	for ; steps > 0 && !p.over && p.run.Now() < until; steps-- {
		p.over = !p.run.Step()
		m := Moment{Step: p.run.Steps(), At: p.run.Now(), Lines: p.takeLines()}
		if len(m.Lines) > 0 {
			ms = append(ms, m)
		}
		for len(p.deeds) > 0 && p.deeds[0].Step <= p.run.Steps() {
			ms = append(ms, p.act(p.deeds[0].Do))
			p.deeds = p.deeds[1:]
		}
		ms = append(ms, p.advanceStory(m.Lines)...)
	}
	return ms
}

// advanceStory starts the beats that these lines or the current time trigger.
func (p *Player) advanceStory(lines []json.RawMessage) (ms []Moment) {
	for p.story != nil {
		deeds, say, started := p.story.next(&lines, p.run.Now(), p.Header)
		if !started {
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

// Skip advances the run to the given step, and discards the Moments up to it.
func (p *Player) Skip(step uint64) {
	for !p.over && p.run.Steps() < step {
		p.On(1<<63-1, 1)
	}
}

// Do performs one of the actions that guided.Deeds lists. This ends the story, if there is one.
func (p *Player) Do(deed string) Moment {
	p.story = nil
	return p.act(deed)
}

func (p *Player) act(action string) Moment {
	m := Moment{Step: p.run.Steps(), Deed: action}
	if err := p.run.Do(action); err != nil {
		m.Wrong = err.Error()
	}
	m.At, m.Lines = p.run.Now(), p.takeLines()
	return m
}

// Over reports whether the run has ended, and IsStoryOver whether its story has ended.
func (p *Player) Over() bool        { return p.over }
func (p *Player) IsStoryOver() bool { return p.story == nil || len(p.story.Beats) == 0 }

// Trace returns the hash of all events so far.
func (p *Player) Trace() uint64 { return p.run.Trace() }

// Close ends the run.
func (p *Player) Close() { p.run.Close() }
