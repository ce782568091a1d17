//go:build unix

package job

import (
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	// signalWindow is the longest time between two receipts of one signal. timeout(1) signals its child and then its
	// group, and systemd signals one process after another. A signal is forwarded after this delay.
	signalWindow = 400 * time.Millisecond
	// remainderInterval is how often the process table is read after a signal has killed the command.
	remainderInterval = 100 * time.Millisecond
)

// receiver is a process that reports its signals to the relay.
type receiver int

const (
	byProgram receiver = iota
	bySupervisor
	byWitness
)

type receipt struct {
	by     receiver
	signal syscall.Signal
}

// reach says which processes of the job have received a signal from its sender.
type reach int

const (
	reachedNone  reach = iota
	reachedGroup       // those in the program's process group
	reachedAll
)

// relay forwards a signal to the command, unless the sender has signaled the command too. Many programs skip their
// cleanup at a second signal.
//
//	program  supervisor  witness  the sender has addressed
//	yes      no          no       the program
//	any      yes         no       the program's children, as "pkill -P" does
//	yes      no          yes      the process group
//	any      yes         yes      every process
//
// A command that dies of such a signal has not finished: a shell leaves its current step running. The remainder of the
// job then gets the signal by the same rule, and the lock is held until it has ended.
type relay struct {
	tree           *tree
	witness        *witness
	group, session int // of the program

	receipts chan receipt
	killed   chan syscall.Signal // has the signal that has killed the command, or zero
	finished chan struct{}       // closed when the lock may be released
	closed   chan struct{}

	// The goroutine of run owns these.
	latest   map[receipt]time.Time
	pending  []pendingSignal // oldest first
	reached  map[syscall.Signal]reach
	killedBy syscall.Signal
}

type pendingSignal struct {
	receipt
	at time.Time
}

// startRelay must be called before the supervisor leaves the program's session. own has the supervisor's signals.
func startRelay(t *tree, w *witness, own <-chan os.Signal) *relay {
	r := &relay{
		tree: t, witness: w, group: syscall.Getpgrp(), session: sessionOf(os.Getpid()),
		receipts: make(chan receipt), killed: make(chan syscall.Signal, 1),
		finished: make(chan struct{}), closed: make(chan struct{}),
		latest: map[receipt]time.Time{}, reached: map[syscall.Signal]reach{},
	}
	go func() {
		for signal, ok := w.next(); ok; signal, ok = w.next() {
			r.report(receipt{byWitness, signal})
		}
	}()
	go func() {
		for signal := range own {
			r.report(receipt{bySupervisor, signal.(syscall.Signal)})
		}
	}()
	go r.run()
	return r
}

// forward reports a signal that the program has received.
func (r *relay) forward(signal syscall.Signal) { r.report(receipt{byProgram, signal}) }

func (r *relay) report(got receipt) {
	select {
	case r.receipts <- got:
	case <-r.finished:
	case <-r.closed:
	}
}

// commandEnded returns a channel that is closed when the job needs its lock no longer.
func (r *relay) commandEnded(e Exit) <-chan struct{} {
	r.killed <- e.Signal
	return r.finished
}

// close ends the forwarding. It also ends the witness, which would count as a process of the job.
func (r *relay) close() {
	select {
	case <-r.closed:
	default:
		close(r.closed)
		r.witness.close()
	}
}

func (r *relay) run() {
	var poll <-chan time.Time
	var killedAt time.Time
	for {
		var due <-chan time.Time
		if len(r.pending) > 0 {
			due = time.After(signalWindow - time.Since(r.pending[0].at))
		}
		select {
		case got := <-r.receipts:
			r.latest[got] = time.Now()
			r.pending = append(r.pending, pendingSignal{got, time.Now()})
		case <-due:
			r.decide(r.pending[0])
			r.pending = r.pending[1:]
		case r.killedBy = <-r.killed:
			if r.killedBy == 0 {
				close(r.finished)
				return
			}
			if reached, isKnown := r.reached[r.killedBy]; isKnown {
				r.deliver(r.killedBy, reached)
			}
			killedAt, poll = time.Now(), time.After(0)
		case <-poll:
			if r.isFinished(killedAt) {
				close(r.finished)
				return
			}
			poll = time.After(remainderInterval)
		case <-r.closed:
			return
		}
	}
}

// decide applies the table of the relay. Of the receipts of one signal, only that in the rightmost column counts.
func (r *relay) decide(p pendingSignal) {
	also := func(by receiver) bool { return r.latest[receipt{by, p.signal}].After(p.at.Add(-signalWindow)) }
	switch {
	case p.by != byWitness && also(byWitness), p.by == byProgram && also(bySupervisor):
	case p.by != byWitness:
		r.deliver(p.signal, reachedNone)
	case also(bySupervisor):
		r.deliver(p.signal, reachedAll)
	case also(byProgram):
		r.deliver(p.signal, reachedGroup)
	}
}

func (r *relay) deliver(signal syscall.Signal, reached reach) {
	r.reached[signal] = reached
	if r.killedBy == 0 {
		if !r.includes(reached, r.tree.command.Pid) {
			_ = r.tree.command.Signal(signal) // it may have exited
		}
	} else if _, isInterrupted := r.reached[r.killedBy]; isInterrupted {
		signalEach(slices.DeleteFunc(r.remainder(), func(pid int) bool { return r.includes(reached, pid) }), signal)
	}
}

func (r *relay) includes(reached reach, pid int) bool {
	group, _ := syscall.Getpgid(pid) // a process that has exited needs no signal
	return reached == reachedAll || reached == reachedGroup && group == r.group
}

// isFinished reports whether the job of a command that a signal has killed needs its lock no longer.
func (r *relay) isFinished(killedAt time.Time) bool {
	if len(r.processes()) == 0 {
		return true
	}
	// The command can die before the program reports the same signal, or dies of the same SIGKILL.
	if time.Since(killedAt) < signalWindow {
		return false
	}
	reached, isInterrupted := r.reached[r.killedBy]
	if !isInterrupted {
		return len(r.pending) == 0
	}
	// A process under nohup outlives the terminal, and one that a script has put in the background outlives Ctrl-C.
	return !slices.ContainsFunc(r.remainder(), func(pid int) bool {
		return !r.includes(reached, pid) || !ignores(pid, r.killedBy)
	})
}

// remainder returns the processes of the job, without the daemons that have started a session of their own.
func (r *relay) remainder() []int {
	return slices.DeleteFunc(r.processes(), func(pid int) bool {
		session := sessionOf(pid)
		return session != r.session && session != r.tree.command.Pid
	})
}

func (r *relay) processes() []int {
	pids, _ := r.tree.list() // without a process table, only the command is known
	return slices.DeleteFunc(pids, func(pid int) bool { return pid == r.witness.process.Pid })
}
