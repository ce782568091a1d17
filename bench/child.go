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

// childSpec describes what a child process measures. The process prints points as JSON lines.
type childSpec struct {
	Kind           string // see runChild
	Dir            string
	Entries        []uint64 // kind log: the log lengths at which to measure
	Voters         int      // kind members: the cluster size
	State          int      // kind soak: the state machine's size in bytes
	WarmUp, Length time.Duration

	// For the kind member, which is one of three processes. The leader issues the writes.
	Member       balsa.NodeID
	Members      []balsa.Member
	Writes, Step uint64

	// For the kinds with many groups.
	Section         section
	System          string
	Groups, Callers int
}

func (s childSpec) String() string { return fmt.Sprintf("%s: %s", s.Section, s.System) }

// point holds a child process's measurements of one system in one section.
type point struct {
	Section section
	System  string
	Figures figures
}

// childCommand is the first argument of a child process.
const childCommand = "scale-child"

// child runs a child process, and reports its points. setup is its approximate run time apart from the load.
func (r *runner) child(ctx context.Context, spec childSpec, setup time.Duration) error {
	spec.WarmUp, spec.Length = r.warmUp, cmp.Or(spec.Length, r.length)
	ctx, cancel := context.WithTimeout(ctx, 4*(setup+spec.WarmUp+spec.Length)+time.Minute) // in case the cluster hangs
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

// runChild runs the measurement that its childSpec argument describes.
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

// logSettled is the log length above which a measurement hardly changes that length.
const logSettled = 500_000

// growLog measures a cluster each time its log reaches one of the given lengths.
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

// fill issues n writes, as fast as the cluster accepts them.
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
