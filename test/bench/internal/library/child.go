package library

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// ChildSpec describes what a child process measures. The process prints points as JSON lines.
type ChildSpec struct {
	Kind           string // see RunChild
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
	Section         report.Section
	System          string
	Groups, Callers int
}

func (s ChildSpec) String() string {
	if s.System == "" {
		return s.Kind
	}
	return fmt.Sprintf("%s: %s", s.Section, s.System)
}

// emitFunc reports a round of some figures.
type emitFunc func(at report.Section, name string, all report.Figures)

// RunChild runs the measurement that its argument describes, which is a ChildSpec in JSON.
func RunChild(args []string, stdin io.Reader, stdout io.Writer) error {
	var spec ChildSpec
	if len(args) != 1 {
		return errors.New("one argument is needed")
	}
	if err := json.Unmarshal([]byte(args[0]), &spec); err != nil {
		return err
	}
	encoder := json.NewEncoder(stdout)
	var failed error
	emit := func(at report.Section, name string, all report.Figures) {
		failed = errors.Join(failed, encoder.Encode(report.Point{Section: at, System: name, Figures: all}))
	}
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
func growLog(spec ChildSpec, emit emitFunc) (err error) {
	b, err := openBalsa(spec.Dir, 3, func() balsaMachine { return &counter{} }, nil)
	if err != nil {
		return err
	}
	c := b.group()
	defer func() { err = errors.Join(err, c.close()) }()
	write := c.writes()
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
		r := drive(write, UsualCallers, length)
		acknowledged += uint64(r.Done)
		all := report.FiguresOf(r)
		all["the leader's WAL, MiB"] = float64(b.leader.Status().LogBytes) / (1 << 20)
		emit(report.At("length of the log", n, "entries"), BalsaSystem.Title, all)
		if err := r.Err(); err != nil {
			return err
		}
	}
	return awaitApplied(c, acknowledged, load.Grace)
}

// fill issues n writes, as fast as the cluster accepts them. A Load's histograms would count as the leader's memory.
func fill(write load.Op, n uint64) error {
	return load.ForEach(int(n), ManyCallers, func(int) error { return write(context.Background(), load.Call{}) })
}

// manyMembers measures a cluster with many members.
func manyMembers(spec ChildSpec, emit emitFunc) (err error) {
	b, err := openBalsa(spec.Dir, spec.Voters, func() balsaMachine { return &counter{} }, nil)
	if err != nil {
		return err
	}
	c := b.group()
	defer func() { err = errors.Join(err, c.close()) }()
	write := c.writes()
	warm, r := drive(write, UsualCallers, spec.WarmUp), drive(write, UsualCallers, spec.Length)
	all := report.FiguresOf(r)
	all["CPU per operation and member, us"] = r.CPUusPerOp / float64(spec.Voters)
	emit(report.At("cluster size", spec.Voters, "members"), BalsaSystem.Title, all)
	return cmp.Or(r.Err(), awaitApplied(c, uint64(warm.Done+r.Done), load.Grace))
}
