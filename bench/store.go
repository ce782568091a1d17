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

// The "store" part measures the server's store. Each of its rows starts servers in separate processes, and writes to
// them through the etcd API.

// storeSettings are the flags of the "store" part.
type storeSettings struct {
	engines []engine // without their program
	rows    []storeRow
	keys    uint64
	others  int
	shared  bool   // a joining member gets no dedicated CPUs
	filled  string // the directory that keeps filled stores for later runs; none if empty
}

const (
	// memoryEngine is the name of the engine that ratios refer to, if there is one.
	memoryEngine = "memory"
	// noQuota lets a store grow beyond the default quota.
	noQuota = "--quota-backend-bytes=-1"
	// spareMax is how much disk space is left free. On a small disk it is half of the initial free space.
	spareMax = 10e9
)

// storeRow is a step of the part that can run on its own.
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
	fs.BoolVar(&s.shared, "shared", false, "store: a member that joins shares the CPUs with the others")
	fs.StringVar(&s.filled, "filled", "", "store: the `directory` that keeps filled stores for later runs")
	return rows
}

// check validates and completes the settings. rows is the value of the flag of that name.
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
	filled  string // the directory with the filled stores
	engines []engine
	port    int     // base port; only one cluster runs at a time
	spare   float64 // bytes of disk space to leave free
	row     string
}

// runStore measures the rows in order, and continues after a failure.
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
		r.logf("%s", row.about)
		if err := r.runRow(ctx, row); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", row.name, err))
			first, _, _ := strings.Cut(err.Error(), "\n") // the full error is printed at the end
			r.logf("FAILED: %s", first)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

// runRow runs a row, and cancels it before it fills the disk.
func (r *storeRun) runRow(ctx context.Context, row storeRow) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go r.watchSpace(ctx, cancel)
	err := row.run(r, ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx) // the other errors are only its consequences
	}
	return err
}

func (r *storeRun) logf(format string, args ...any) {
	fmt.Fprintf(r.progress, "  "+r.row+": "+format+"\n", args...)
}

// record reports an engine's measurements.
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

// watchSpace cancels a row before it fills the disk.
func (r *storeRun) watchSpace(ctx context.Context, cancel context.CancelCauseFunc) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		if free, err := freeBytes(r.work); err != nil || free < r.spare {
			cancel(cmp.Or(err, fmt.Errorf("less than %s GB of the disk are free: choose fewer -keys",
				number(r.spare/1e9))))
		}
	}
}

// needSpace returns an error if there is certainly not enough free space for the given number of bytes.
func (r *storeRun) needSpace(bytes float64) error {
	free, err := freeBytes(r.work)
	if err == nil && free-r.spare < bytes {
		return fmt.Errorf("needs %s GB of disk space; %s are free, of which %s are reserved",
			number(bytes/1e9), number(free/1e9), number(r.spare/1e9))
	}
	return err
}

// filledStore describes the contents of a kept directory.
type filledStore struct {
	Args  []string
	Keys  uint64
	Value int
}

// fillStore returns the data directory of one member with all keys, filling it unless it already exists. Callers may
// overwrite these keys, but must not add others.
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
			r.logf("%s is filled already", dir)
		}
		return dir, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := os.RemoveAll(dir); err != nil { // filled with other settings, or only partly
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
