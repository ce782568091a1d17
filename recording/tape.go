package recording

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// queueBytesMax bounds what waits on a tape for its writer, up to one step or image more.
	queueBytesMax = 8 << 20
	// valueBytesMax is how much of the start of a command is kept.
	valueBytesMax = 1 << 10
	// stepsBytes is the size from which steps go into the next frame.
	stepsBytes = 32 << 10
	// gatherTime is how long steps gather between two writes. A member that is killed takes them with it.
	gatherTime = 5 * time.Millisecond
)

// Options configure what a recording holds.
type Options struct {
	// NoValues keeps only the sizes of commands. Otherwise the first KiB of each is kept, too.
	NoValues bool
	// PartBytes is the number of bytes of steps after which a new part starts. Zero means 8 MiB. A part's steps are at
	// least as large as its image, or the core would spend most of its time making images.
	PartBytes int
}

// Tape buffers one recording between a member and a writer. If the writer is too slow, the tape drops steps, and
// resumes with a new part when the buffer has space again.
type Tape struct {
	// Owned by the core's goroutine.
	options Options
	head    head
	step    encoder // the step in progress
	call    call    // scratch
	outcome Outcome // scratch
	left    int     // bytes of steps until the next part
	missing bool    // steps were missed since the last part started

	why  atomic.Pointer[error] // it has ended
	wake chan struct{}

	mu     sync.Mutex
	frames []frame
	bytes  int // of frames
}

// NewTape returns a tape for Core.Record.
func NewTape(o Options) *Tape {
	o.PartBytes = cmp.Or(o.PartBytes, 8<<20)
	t := &Tape{options: o, wake: make(chan struct{}, 1), head: head{Layout: today().text, NoValues: o.NoValues}}
	if info, ok := debug.ReadBuildInfo(); ok {
		t.head.Program = info.Main.Version
	}
	return t
}

// Copy writes the recording to w until ctx or the tape ends, and returns the reason. Unless w failed or the recording
// never started, w then holds a complete recording.
func (t *Tape) Copy(ctx context.Context, w io.Writer) error {
	defer context.AfterFunc(ctx, func() { t.End(context.Cause(ctx)) })()
	for b, started := []byte(preamble), false; ; time.Sleep(gatherTime) {
		<-t.wake
		why := t.why.Load() // before the frames are taken, so that none is left
		frames := t.take()
		if started = started || len(frames) > 0; started && why != nil {
			frames = append(frames, frame{kindEnd, []byte((*why).Error())})
		}
		for _, f := range frames {
			b = f.appendTo(b)
			if _, err := w.Write(b); err != nil {
				t.End(err)
				return err
			}
			b = b[:0]
		}
		if why != nil {
			return *why
		}
	}
}

// End ends the tape. Any goroutine may call it, and the first reason wins.
func (t *Tape) End(why error) {
	t.why.CompareAndSwap(nil, &why)
	t.poke()
}

func (t *Tape) poke() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t *Tape) take() (frames []frame) {
	t.mu.Lock()
	defer t.mu.Unlock()
	frames, t.frames, t.bytes = t.frames, nil, 0
	return frames
}

func (t *Tape) isFull() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes >= queueBytesMax
}

func (t *Tape) put(kind byte, b []byte) {
	if len(b) > frameBytesMax-stepsBytes {
		t.End(fmt.Errorf("the member's Raft core holds too many entries to record: %d bytes", len(b)))
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(t.frames) - 1
	if n < 0 || kind != kindSteps || t.frames[n].kind != kindSteps || len(t.frames[n].body) >= stepsBytes {
		t.frames = append(t.frames, frame{kind: kind})
		n++
		t.poke()
	}
	t.frames[n].body = append(t.frames[n].body, b...)
	t.bytes += len(b)
}

func (t *Tape) beginPart(c *Core) {
	var e encoder
	t.head.Clock = c.now
	e.put(today().head, &t.head)
	e.put(today().core, c.Raft)
	t.put(kindImage, e.b)
	t.left, t.missing = max(t.options.PartBytes, len(e.b)), false
}

func (t *Tape) beginStep(in Input) {
	t.head.Steps++
	if t.missing = t.missing || t.isFull(); t.missing {
		return
	}
	t.call.Input, t.step.b = in, t.step.b[:0]
	if !t.options.NoValues {
		t.call.Values = valuesOf(in)
	}
	t.step.put(today().call, &t.call)
	t.call = call{}
}

func (t *Tape) endStep(c *Core, o Outcome) {
	if !t.missing {
		t.outcome = o
		t.step.put(today().outcome, &t.outcome)
		t.put(kindSteps, t.step.b)
		t.left -= len(t.step.b)
	}
	if (t.missing || t.left <= 0) && !o.Panicked && !t.isFull() {
		t.beginPart(c)
	}
}

// valuesOf returns the prefixes of the commands that an input brings, of as many as fit into a frame of steps. It is
// the only way by which what clients have written gets into a recording.
func valuesOf(in Input) (values []string) {
	room := stepsBytes
	add := func(command []byte) {
		if command = command[:min(len(command), valueBytesMax)]; room > 0 {
			values, room = append(values, string(command)), room-len(command)
		}
	}
	switch in := in.(type) {
	case Propose:
		for _, p := range in.Proposals {
			add(p.Data)
		}
	case Receive:
		switch m := in.Message.(type) {
		case raft.ForwardProposals:
			for _, command := range m.Commands {
				add(command)
			}
		case raft.AppendEntries:
			for _, e := range m.Entries {
				if e.Type == raft.EntryCommand {
					add(e.Data)
				}
			}
		}
	}
	return values
}
