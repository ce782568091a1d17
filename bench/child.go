package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/balsa-raft/balsa"
)

// childSpec says what a child process measures. The process prints points as lines of JSON.
type childSpec struct {
	Kind           string // see runChild
	Dir            string
	Entries        []uint64 // log: the lengths at which it is measured
	Voters         int      // members
	State          int      // soak: bytes of the state machine
	WarmUp, Length time.Duration

	// These are for the kind member, one of three processes. The member that leads makes the writes.
	Member       balsa.NodeID
	Members      []balsa.Member
	Writes, Step uint64

	// These are for the kinds with many groups.
	Section         section
	System          string
	Groups, Callers int
}

func (s childSpec) String() string { return fmt.Sprintf("%s: %s", s.Section, s.System) }

// point is what a child process has measured of one system in one section.
type point struct {
	Section section
	System  string
	Figures figures
}

// childCommand is the first argument of a child process.
const childCommand = "scale-child"

// child runs a child process, and reports its points. setup is about how long it takes apart from its load.
func (r *runner) child(ctx context.Context, spec childSpec, setup time.Duration) error {
	spec.WarmUp, spec.Length = r.warmUp, cmp.Or(spec.Length, r.length)
	ctx, cancel := context.WithTimeout(ctx, 4*(setup+spec.WarmUp+spec.Length)+time.Minute) // for a cluster that hangs
	defer cancel()
	return r.inDirectory(func(dir string) error {
		spec.Dir = dir
		return errors.Join(readOutput(r.childProcess(ctx, spec), r.addPoint), ctx.Err())
	})
}

func (r *runner) addPoint(p point) { r.results.addAll(p.Section, p.System, p.Figures) }

func (r *runner) childProcess(ctx context.Context, spec childSpec) *exec.Cmd {
	text, _ := json.Marshal(spec) // it has only numbers and strings
	return r.benchProcess(ctx, "", childCommand, string(text))
}

// runChild does what the childSpec in its input says.
func runChild(args []string, stdin io.Reader, stdout io.Writer) error {
	var spec childSpec
	if len(args) != 1 {
		return errors.New("one argument is needed")
	}
	if err := json.Unmarshal([]byte(args[0]), &spec); err != nil {
		return err
	}
	encoder := json.NewEncoder(stdout)
	var failed error
	emit := func(p point) { failed = errors.Join(failed, encoder.Encode(p)) }
	err := map[string]func() error{
		"log":        func() error { return growLog(spec, emit) },
		"members":    func() error { return manyMembers(spec, emit) },
		"soak":       func() error { return soak(spec, emit) },
		"member":     func() error { return oneMember(spec, stdin, emit) },
		"idle":       func() error { return idleGroups(spec, emit) },
		"active":     func() error { return activeGroups(spec, startBalsaGroups, emit) },
		"dragonboat": func() error { return activeGroups(spec, startDragonboatGroups, emit) },
	}[spec.Kind]()
	return errors.Join(err, failed)
}

// logSettled is how many entries a log must have before a measurement hardly changes its length.
const logSettled = 500_000

// growLog measures a cluster each time that its log has had a given number of entries.
func growLog(spec childSpec, emit func(point)) (err error) {
	b, err := openBalsa(spec.Dir, 3, func() balsaMachine { return &counter{} }, nil)
	if err != nil {
		return err
	}
	c := b.cluster()
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: commandBytes}
	write := c.operation(opWrite, made.next)
	acknowledged := uint64(0)
	for _, n := range spec.Entries {
		if n > acknowledged {
			if err := fill(write, n-acknowledged); err != nil {
				return err
			}
			acknowledged = n
		}
		length := spec.Length
		if n < logSettled {
			length /= 4 // otherwise the log would be much longer by the end
		}
		r := drive(write, scaleConc, length)
		acknowledged += r.done
		all := r.figures()
		all["the leader's WAL, MiB"] = float64(b.leader.Status().LogBytes) / mib
		emit(point{section{"length of the log", float64(n), "entries"}, balsaSystem.title, all})
		if err := r.err(); err != nil {
			return err
		}
	}
	return awaitApplied(c, acknowledged, callTimeout)
}

// fill makes n writes, as fast as the cluster takes them.
func fill(write func(context.Context) error, n uint64) error {
	return forEach(int(n), fillConc, func(int) error { return write(context.Background()) })
}

// manyMembers measures a cluster with many members.
func manyMembers(spec childSpec, emit func(point)) (err error) {
	b, err := openBalsa(spec.Dir, spec.Voters, func() balsaMachine { return &counter{} }, nil)
	if err != nil {
		return err
	}
	c := b.cluster()
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: commandBytes}
	write := c.operation(opWrite, made.next)
	warm, r := drive(write, scaleConc, spec.WarmUp), drive(write, scaleConc, spec.Length)
	all := r.figures()
	all["CPU per operation and member, us"] = r.CPUusPerOp / float64(spec.Voters)
	emit(point{section{"cluster size", float64(spec.Voters), "members"}, balsaSystem.title, all})
	return cmp.Or(r.err(), awaitApplied(c, warm.done+r.done, callTimeout))
}
