package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
)

// childSpec says what a process does that scale starts. The process writes points as lines of JSON.
type childSpec struct {
	Kind    string // log, members, soak, member, idle or active
	Dir     string
	Entries []uint64 // log: the lengths at which it is measured
	Voters  int      // members
	State   int      // soak: bytes of the state machine
	WarmUp  time.Duration
	Length  time.Duration

	// These are for the kind member, one of three processes. The member that leads makes the writes.
	Member       balsa.NodeID
	Members      []balsa.Member
	Writes, Step uint64

	// These are for the kinds idle and active, of many groups.
	Series          string // whose they are
	Groups, Callers int
}

// childCommand is the first argument of such a process.
const childCommand = "scale-child"

// child starts such a process, in a folder of its own, and passes on its points.
func (s *scale) child(ctx context.Context, spec childSpec, takes time.Duration, emit func(point)) error {
	dir, err := os.MkdirTemp(s.dir, "balsa-scale-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	spec.Dir = dir
	ctx, cancel := context.WithTimeout(ctx, 4*takes+time.Minute) // a cluster that hangs must end, too
	defer cancel()
	cmd, err := childProcess(ctx, spec)
	if err != nil {
		return err
	}
	var said bytes.Buffer // its errors
	cmd.Stderr = &said
	lines, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = readPoints(lines, emit)
	err = errors.Join(err, cmd.Wait(), ctx.Err())
	if err != nil && said.Len() > 0 {
		err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(said.Bytes()))
	}
	return err
}

func childProcess(ctx context.Context, spec childSpec) (*exec.Cmd, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(spec)
	return exec.CommandContext(ctx, program, childCommand, string(text)), err
}

func readPoints(r io.Reader, emit func(point)) error {
	for scanner := bufio.NewScanner(r); scanner.Scan(); {
		var p point
		if err := json.Unmarshal(scanner.Bytes(), &p); err != nil {
			return err
		}
		emit(p)
	}
	return nil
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
	var mu sync.Mutex
	var failed error
	emit := func(p point) {
		mu.Lock()
		defer mu.Unlock()
		failed = errors.Join(failed, encoder.Encode(p))
	}
	err := map[string]func() error{
		"log":     func() error { return growLog(spec, emit) },
		"members": func() error { return manyMembers(spec, emit) },
		"soak":    func() error { return soak(spec, emit) },
		"member":  func() error { return oneMember(spec, stdin, emit) },
		"idle":    func() error { return idleGroups(spec, emit) },
		"active":  func() error { return activeGroups(spec, emit) },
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
	made := &commands{payload: 128}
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
		p := resultPoint(ownName, float64(n), r)
		p.Values[valLog] = float64(b.leader.Status().LogBytes) / mib
		emit(p)
	}
	return awaitApplied(system{name: ownName}, c, acknowledged, callTimeout)
}

// fill makes n writes, as fast as the cluster takes them.
func fill(write func(context.Context) error, n uint64) error {
	var claimed atomic.Uint64
	var all sync.WaitGroup
	errs := make([]error, fillConc)
	for i := range fillConc {
		all.Go(func() {
			for claimed.Add(1) <= n && errs[i] == nil {
				errs[i] = write(context.Background())
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// manyMembers measures a cluster with many members.
func manyMembers(spec childSpec, emit func(point)) (err error) {
	b, err := openBalsa(spec.Dir, spec.Voters, func() balsaMachine { return &counter{} }, nil)
	if err != nil {
		return err
	}
	c := b.cluster()
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: 128}
	write := c.operation(opWrite, made.next)
	warm, r := drive(write, scaleConc, spec.WarmUp), drive(write, scaleConc, spec.Length)
	p := resultPoint(ownName, float64(spec.Voters), r)
	p.Values[valCPUMember] = r.CPUusPerOp / float64(spec.Voters)
	emit(p)
	return awaitApplied(system{name: ownName}, c, warm.done+r.done, callTimeout)
}
