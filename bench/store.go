package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The part store measures the server's store. Each row of it starts servers as processes of their own, and writes to
// them through the etcd API.

// storeSettings are the flags of the part store.
type storeSettings struct {
	engines []engine // without their program
	rows    []storeRow
	keys    uint64
	others  int
	shared  bool   // a member that joins has no processors of its own
	filled  string // the directory that keeps filled stores for later runs; none if empty
}

const (
	// memoryEngine is the name of the engine that ratios refer to, if there is one.
	memoryEngine = "memory"
	// noQuota lets a store grow beyond the default quota.
	noQuota = "--quota-backend-bytes=-1"
	// spareMax is how much of the disk stays free. On a small disk it is half of what is free at the beginning.
	spareMax = 10e9
)

// storeRow is a step of the part that can run alone.
type storeRow struct {
	name, about string
	run         func(*storeRun, context.Context) error
}

func (r storeRow) String() string { return r.name }

func (s *storeSettings) flags(fs *flag.FlagSet) (rows *string) {
	rows = fs.String("rows", "puts,fill,start,latency,memory,written,join,tail,page",
		"store: the `rows` to measure; large is another one")
	fs.Func("store", "store: a `NAME=ARGUMENTS` of the server to measure, as in \"disk=--store disk\"; repeat it to "+
		"compare with the one named "+memoryEngine+" (default: a server without arguments)",
		func(v string) error {
			name, args, ok := strings.Cut(v, "=")
			isTaken := slices.ContainsFunc(s.engines, func(e engine) bool { return e.name == name })
			if !ok || name == "" || strings.ContainsAny(name, ": /\\.") || isTaken {
				return errors.New("write a name, \"=\" and the arguments of the server; each name once")
			}
			at := len(s.engines)
			if name == memoryEngine {
				at = 0
			}
			s.engines = slices.Insert(s.engines, at, engine{name: name, args: strings.Fields(args)})
			return nil
		})
	fs.Uint64Var(&s.keys, "keys", 10_000_000, "store: how many `keys` a full store has; other sizes follow from it")
	fs.IntVar(&s.others, "others", 2, "store: how many members there are when an empty one joins")
	fs.BoolVar(&s.shared, "shared", false, "store: a member that joins shares the processors with the others")
	fs.StringVar(&s.filled, "filled", "", "store: the `directory` that keeps filled stores for later runs")
	return rows
}

// check completes the settings. rows is the flag of that name.
func (s *storeSettings) check(rows string) (err error) {
	if s.engines == nil {
		s.engines = []engine{{name: "server"}}
	}
	s.rows, err = choose("row", rows, storeRows)
	return cmp.Or(err, within("-keys", s.keys, 10_000, 1e9), within("-others", s.others, 1, 2))
}

// storeRun is a run of the part.
type storeRun struct {
	*scale
	filled  string // has the filled stores
	engines []engine
	port    int     // the first one of a cluster; there is one at a time
	spare   float64 // how many bytes of the disk stay free
	row     string
}

// runStore measures one row after the other. If a row fails, the others are measured all the same.
func (s *scale) runStore(ctx context.Context) error {
	program, err := s.buildTree(ctx)
	if err != nil {
		return err
	}
	r := &storeRun{scale: s, filled: cmp.Or(s.store.filled, filepath.Join(s.work, "filled"))}
	for _, e := range s.store.engines {
		r.engines = append(r.engines, engine{name: e.name, program: program,
			args: append([]string{"server", noQuota}, e.args...)})
	}
	if r.port, err = freeDevPort(); err != nil {
		return err
	}
	free, err := freeBytes(s.work)
	if err != nil {
		return err
	}
	r.spare = min(spareMax, free/2)
	var failed error
	for _, row := range s.store.rows {
		r.row = row.name
		r.tell("%s", row.about)
		if err := r.runRow(ctx, row); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", row.name, err))
			first, _, _ := strings.Cut(err.Error(), "\n") // all of it comes at the end
			r.tell("FAILED: %s", first)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

// runRow runs a row, unless that fills the disk.
func (r *storeRun) runRow(ctx context.Context, row storeRow) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go r.watchSpace(ctx, cancel)
	err := row.run(r, ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx) // the other errors only follow from it
	}
	return err
}

func (r *storeRun) tell(format string, args ...any) {
	fmt.Fprintf(r.progress, "  "+r.row+": "+format+"\n", args...)
}

// record reports what was measured of an engine.
func (r *storeRun) record(e engine, what string, keys uint64, values figures) {
	r.results.addAll(section{what, float64(keys), "keys"}, e.name, values)
}

// each measures all engines, one after the other.
func (r *storeRun) each(measure func(engine) error) error {
	for _, e := range r.engines {
		if err := measure(e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// watchSpace ends a row before it fills the disk.
func (r *storeRun) watchSpace(ctx context.Context, cancel context.CancelCauseFunc) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		if free, err := freeBytes(r.work); err != nil || free < r.spare {
			cancel(cmp.Or(err, fmt.Errorf("less than %s GB of the disk are free: choose fewer -keys",
				number(r.spare/1e9))))
		}
	}
}

// needSpace returns an error if there is certainly not enough space for so many bytes.
func (r *storeRun) needSpace(bytes float64) error {
	free, err := freeBytes(r.work)
	if err == nil && free-r.spare < bytes {
		return fmt.Errorf("needs %s GB of the disk; %s are free, and %s must stay so",
			number(bytes/1e9), number(free/1e9), number(r.spare/1e9))
	}
	return err
}

// filledStore says what a kept directory has.
type filledStore struct {
	Args  []string
	Keys  uint64
	Value int
}

// fillStore returns a directory with the data of one member that has all keys. It is filled unless it exists.
// Whoever uses it may write to these keys, and to no others.
func (r *storeRun) fillStore(ctx context.Context, e engine, keys uint64, size int) (dir string, err error) {
	dir = filepath.Join(r.filled, fmt.Sprintf("%s-%d-%d", e.name, keys, size))
	label := filepath.Join(dir, "filled.json")
	want, err := json.Marshal(filledStore{e.args, keys, size})
	if err != nil {
		return "", err
	}
	has, err := os.ReadFile(label)
	if err == nil && string(has) == string(want) {
		if r.row == "fill" {
			r.tell("%s is filled already", dir)
		}
		return dir, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := os.RemoveAll(dir); err != nil { // it is of another kind, or half filled
		return "", err
	}
	if err := r.needSpace(float64(keys) * float64(keyBytes+size)); err != nil {
		return "", err
	}
	c, err := r.open(ctx, e, dir, 1)
	if err != nil {
		return "", err
	}
	values, err := r.fill(ctx, c, keys, size)
	if err = errors.Join(err, c.stop(syscall.SIGTERM)); err != nil {
		return "", err
	}
	r.record(e, fmt.Sprintf("filled, values of %d bytes", size), keys, values)
	return dir, os.WriteFile(label, want, 0o600)
}

// fill puts every key once.
func (r *storeRun) fill(ctx context.Context, c *serverCluster, keys uint64, size int) (figures, error) {
	start, cpu, written := time.Now(), c.cpu(), c.written()
	err := c.client.putAll(ctx, keys, size, txnOps, fillClients, inOrder)
	took := time.Since(start)
	return figures{
		valOps: float64(keys) / took.Seconds(), valCPU: us(c.cpu()-cpu) / float64(keys), valSeconds: took.Seconds(),
		valWritten: (c.written() - written) / (float64(keys) * float64(keyBytes+size)),
	}, err
}
