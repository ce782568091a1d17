package recording

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// queueBytesMax bounds a tape's buffer. One step or image may exceed it; further steps are dropped.
	queueBytesMax = 8 << 20
	// valueBytesMax bounds the recorded prefix of a command.
	valueBytesMax = 1 << 10
	// stepsBytes is the frame size at which steps start a new frame.
	stepsBytes = 32 << 10
	// flushInterval is how long steps are batched between two writes. They are lost if the member is killed.
	flushInterval = 5 * time.Millisecond
)

// Options configure what a recording holds.
type Options struct {
	// NoValues keeps only the sizes of commands. Otherwise the first KiB of each is kept, too.
	NoValues bool
	// Secrets, unless it is nil, selects the commands of which only the size is kept, as with NoValues.
	Secrets SecretFinder
	// PartBytes is the number of bytes of steps after which a new part starts. Zero means 8 MiB. A part's steps are at
	// least as large as its image, or the core would spend most of its time making images.
	PartBytes int
}

// SecretFinder recognizes the commands that must not be recorded.
type SecretFinder interface {
	// HasSecret gets the data of an entry, with the host's header. It runs on the core's goroutine, and must not keep
	// or modify data.
	HasSecret(data []byte) bool
}

// Tape buffers one recording between a member and a writer. If the writer is too slow, the tape drops steps, and
// resumes with a new part when the buffer has space again.
type Tape struct {
	// Owned by the core's goroutine.
	options  Options
	head     head
	step     encoder // the step in progress
	call     call    // scratch
	outcome  Outcome // scratch
	left     int     // bytes of steps until the next part
	dropping bool    // steps were dropped since the last part started

	cause atomic.Pointer[error] // non-nil once the tape has ended
	wake  chan struct{}

	mu     sync.Mutex
	frames []frame
	bytes  int // of frames
}

// NewTape returns a tape for Core.Record.
func NewTape(o Options) *Tape {
	o.PartBytes = cmp.Or(o.PartBytes, 8<<20)
	h := head{Layout: currentLayout().text, Program: ownProgram(), NoValues: o.NoValues}
	return &Tape{options: o, wake: make(chan struct{}, 1), head: h}
}

// Copy writes the recording to w until ctx or the tape ends, and returns the reason. Unless w failed or the recording
// never started, w then holds a complete recording.
func (t *Tape) Copy(ctx context.Context, w io.Writer) error {
	defer context.AfterFunc(ctx, func() { t.End(context.Cause(ctx)) })()
	for b, started := []byte(preamble), false; ; time.Sleep(flushInterval) {
		<-t.wake
		cause := t.cause.Load() // load it before taking the frames, so that none is left behind
		frames := t.take()
		if started = started || len(frames) > 0; started && cause != nil {
			frames = append(frames, frame{kindEnd, []byte((*cause).Error())})
		}
		for _, f := range frames {
			b = f.appendTo(b)
			if _, err := w.Write(b); err != nil {
				t.End(err)
				return err
			}
			b = b[:0]
		}
		if cause != nil {
			return *cause
		}
	}
}

// End ends the tape. Any goroutine may call it, and the first reason wins.
func (t *Tape) End(cause error) {
	t.cause.CompareAndSwap(nil, &cause)
	t.notify()
}

func (t *Tape) notify() {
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
		t.notify()
	}
	t.frames[n].body = append(t.frames[n].body, b...)
	t.bytes += len(b)
}

func (t *Tape) startPart(c *Core) {
	var e encoder
	t.head.Clock = c.now
	e.put(currentLayout().head, &t.head)
	e.put(currentLayout().core, c.Raft)
	t.put(kindImage, e.b)
	t.left, t.dropping = max(t.options.PartBytes, len(e.b)), false
}

func (t *Tape) startStep(in Input) {
	t.head.Steps++
	if t.dropping = t.dropping || t.isFull(); t.dropping {
		return
	}
	t.call.Input, t.step.b = in, t.step.b[:0]
	if !t.options.NoValues {
		t.call.Values = valuesOf(in, t.options.Secrets)
	}
	t.step.put(currentLayout().call, &t.call)
	t.call = call{}
}

func (t *Tape) endStep(c *Core, o Outcome) {
	if !t.dropping {
		t.outcome = o
		t.step.put(currentLayout().outcome, &t.outcome)
		t.put(kindSteps, t.step.b)
		t.left -= len(t.step.b)
	}
	if (t.dropping || t.left <= 0) && !o.Panicked && !t.isFull() {
		t.startPart(c)
	}
}

// valuesOf returns the prefixes of the commands in an input, as many as fit into a frame of steps. This is the only way
// that client data gets into a recording.
func valuesOf(in Input, secrets SecretFinder) (values []string) {
	budget := stepsBytes
	add := func(command []byte) {
		if budget <= 0 || secrets != nil && secrets.HasSecret(command) {
			return
		}
		command = command[:min(len(command), valueBytesMax)]
		values, budget = append(values, string(command)), budget-len(command)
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
