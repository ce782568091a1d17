package host

import (
	"slices"
	"sync"
)

// crew is how a part does its work if that calls the machines of groups, which may block for as long as they want. Each
// group has a line of its own in which its work waits. What is in one line is done in order, by one goroutine at a
// time. So a machine that blocks holds up its own group alone.
//
// An idle crew has one goroutine. When all are busy and another line has work, one more is started, up to a limit; it
// ends when it finds nothing to do. See run.go.
type crew[W any] struct {
	do   func(*W)      // one piece of work
	hire func()        // starts a goroutine; nil: the crew is stepped by hand
	wake chan struct{} // a token for each goroutine that rested and was called

	mu         sync.Mutex
	ready      []*line[W] // that have work, and nobody does it; from first on
	first      int
	waiting    int   // pieces of work in all lines
	spare      [][]W // room for the work of lines
	members    int   // goroutines
	membersMax int
	resting    int  // of them, that wait to be called
	coming     bool // one was started or called, and has not looked for work yet
}

// line is the work that waits for one group. The crew's mu guards it.
type line[W any] struct {
	work   []W
	listed bool // it is in ready, or somebody does its work
	ending bool // its remaining work does not wait for a turn: see finish
}

const (
	restingMax = 1 // how many goroutines without work a crew keeps
	sparesMax  = 8 // how many slices without work it keeps
)

func newCrew[W any](do func(*W), membersMax int) *crew[W] {
	return &crew[W]{do: do, wake: make(chan struct{}, restingMax), membersMax: membersMax}
}

// put adds work to a line, and sees to it that somebody does it.
func (c *crew[W]) put(l *line[W], w W) {
	c.mu.Lock()
	if n := len(c.spare); l.work == nil && n > 0 {
		l.work, c.spare = c.spare[n-1], c.spare[:n-1]
	}
	l.work = append(l.work, w)
	c.waiting++
	if l.listed {
		c.mu.Unlock()
		return
	}
	l.listed = true
	c.ready = append(c.ready, l)
	c.callAndUnlock()
}

// finish adds the last work of a line, and has all that is in the line done without waiting for a free goroutine: by
// the one that is working on the line, or else by the caller.
func (c *crew[W]) finish(l *line[W], w W) {
	c.mu.Lock()
	l.work, l.ending = append(l.work, w), true
	c.waiting++
	i := slices.Index(c.ready, l)
	if i >= 0 {
		c.ready = slices.Delete(c.ready, i, i+1)
	}
	taken := l.listed && i < 0
	l.listed = true
	c.mu.Unlock()
	if !taken {
		c.serve(l, c.done(l, nil))
	}
}

// callAndUnlock sees to it that a goroutine is on its way if a line waits. One is enough: it calls the next before it
// begins its work, which may block. So a thousand lines with quick work do not start a thousand goroutines.
func (c *crew[W]) callAndUnlock() {
	called, hired := false, false
	switch {
	case c.coming || c.first == len(c.ready):
	case c.resting > 0:
		c.resting--
		c.coming, called = true, true
	case c.hire != nil && c.members < c.membersMax:
		c.members++
		c.coming, hired = true, true
	}
	c.mu.Unlock()
	switch {
	case called:
		c.wake <- struct{}{}
	case hired:
		c.hire()
	}
}

// arrive is called by a goroutine that was started or called, before it looks for work.
func (c *crew[W]) arrive() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.coming = false
}

// take returns the line that has waited the longest, and its work; nil if none waits.
func (c *crew[W]) take() (l *line[W], work []W) {
	c.mu.Lock()
	defer c.callAndUnlock()
	if c.first == len(c.ready) {
		return nil, nil
	}
	l = c.ready[c.first]
	c.ready[c.first] = nil
	if c.first++; 2*c.first >= len(c.ready) { // not only when it is empty: under load it never is
		c.ready, c.first = slices.Delete(c.ready, 0, c.first), 0
	}
	work, l.work = l.work, nil
	c.waiting -= len(work)
	return l, work
}

// done gives back a line whose work was done, and the room in which that was. Of a line that is ending it returns
// the remaining work instead, as long as there is any.
func (c *crew[W]) done(l *line[W], work []W) (remaining []W) {
	clear(work)
	c.mu.Lock()
	defer c.mu.Unlock()
	if work != nil && len(c.spare) < sparesMax && cap(work) <= spareMax {
		c.spare = append(c.spare, work[:0])
	}
	switch l.listed = len(l.work) > 0; {
	case l.ending:
		remaining, l.work = l.work, nil
		c.waiting -= len(remaining)
	case l.listed:
		c.ready = append(c.ready, l)
	}
	return remaining
}

// work does what waits in one line. It reports whether there was any.
func (c *crew[W]) work() bool {
	l, work := c.take()
	c.serve(l, work)
	return l != nil
}

// serve does the work that was taken from a line.
func (c *crew[W]) serve(l *line[W], work []W) {
	for ; len(work) > 0; work = c.done(l, work) {
		for i := range work {
			c.do(&work[i])
		}
	}
}

// step does all work that waits now. It reports whether there is more by then.
func (c *crew[W]) step() (more bool) {
	c.mu.Lock()
	n := len(c.ready) - c.first
	c.mu.Unlock()
	for range n {
		c.work()
	}
	return !c.idle()
}

// idle reports whether no work waits.
func (c *crew[W]) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting == 0
}

// rest is called by a goroutine that finds nothing to do. It reports whether it is to wait until it is called.
// Otherwise the goroutine ends, or, if there is work by now, goes on.
func (c *crew[W]) rest() (wait, end bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.first < len(c.ready):
		return false, false
	case c.resting == restingMax:
		c.members--
		return false, true
	}
	c.resting++
	return true, false
}
