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
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// The "store" part measures the server's store. Each of its rows starts servers in separate processes, and writes to
// them through the etcd API.

// storeSettings are the flags of the "store" part.
type storeSettings struct {
	servers []cluster.Server // without their program
	rows    []storeRow
	keys    uint64
	others  int
	shared  bool   // a joining member gets no dedicated CPUs
	filled  string // the directory that keeps filled stores for later runs; none if empty
}

const (
	// memoryServer is the name of the server that ratios refer to, if there is one.
	memoryServer = "memory"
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
		"compare with the one named "+memoryServer+" (default: a server without arguments)",
		func(v string) error {
			name, args, ok := strings.Cut(v, "=")
			isTaken := slices.ContainsFunc(s.servers, func(server cluster.Server) bool { return server.Name == name })
			if !ok || name == "" || strings.ContainsAny(name, ": /\\.") || isTaken {
				return errors.New("write a name, \"=\" and the arguments of the server; each name once")
			}
			at := len(s.servers)
			if name == memoryServer {
				at = 0
			}
			s.servers = slices.Insert(s.servers, at, cluster.Server{Name: name, Args: strings.Fields(args)})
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
	if s.servers == nil {
		s.servers = []cluster.Server{{Name: "server"}}
	}
	s.rows, err = choose("row", rows, storeRows)
	return cmp.Or(err, within("-keys", s.keys, 10_000, 1e9), within("-others", s.others, 1, 2))
}

// storeRun is a run of the part.
type storeRun struct {
	*scale
	filled  string // the directory with the filled stores
	servers []cluster.Server
	spare   float64 // bytes of disk space to leave free
	row     string
}

// runStore measures the rows in order, and continues after a failure.
func (s *scale) runStore(ctx context.Context) error {
	built, err := s.balsaServer(ctx, "")
	if err != nil {
		return err
	}
	r := &storeRun{scale: s, filled: cmp.Or(s.store.filled, filepath.Join(s.work, "filled"))}
	for _, named := range s.store.servers {
		server := built.With(noQuota).With(named.Args...)
		server.Name = named.Name
		r.servers = append(r.servers, server)
	}
	free, err := cluster.FreeBytes(s.work)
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

// record reports a server's measurements.
func (r *storeRun) record(server cluster.Server, what string, keys uint64, values report.Figures) {
	r.results.AddAll(report.At(what, keys, "keys"), server.Name, values)
}

// each measures all servers in each round.
func (r *storeRun) each(measure func(cluster.Server) error) error {
	return inRounds(r.runner, r.servers, func(server cluster.Server, _ int) error { return measure(server) })
}

// watchSpace cancels a row before it fills the disk.
func (r *storeRun) watchSpace(ctx context.Context, cancel context.CancelCauseFunc) {
	for ; ctx.Err() == nil; load.Sleep(ctx, time.Second) {
		free, err := cluster.FreeBytes(r.work)
		if err != nil || free < r.spare {
			cancel(cmp.Or(err, fmt.Errorf("less than %s GB of the disk are free: choose fewer -keys",
				report.Number(r.spare/1e9))))
		}
	}
}

// needSpace returns an error if there is certainly not enough free space for the given number of bytes.
func (r *storeRun) needSpace(bytes float64) error {
	free, err := cluster.FreeBytes(r.work)
	if err == nil && free-r.spare < bytes {
		return fmt.Errorf("needs %s GB of disk space; %s are free, of which %s are reserved",
			report.Number(bytes/1e9), report.Number(free/1e9), report.Number(r.spare/1e9))
	}
	return err
}

// filledStore describes the contents of a kept directory.
type filledStore struct {
	Args  []string
	Keys  uint64
	Value int
}

func (r *storeRun) filledDir(server cluster.Server, keys uint64, size int) string {
	return filepath.Join(r.filled, fmt.Sprintf("%s-%d-%d", server.Name, keys, size))
}

// fillStore returns the data directory of one member with all keys, filling it unless it already exists. Callers may
// overwrite these keys, but must not add others.
func (r *storeRun) fillStore(ctx context.Context, server cluster.Server, keys uint64, size int) (
	dir string, err error) {
	dir = r.filledDir(server, keys, size)
	label := filepath.Join(dir, "filled.json")
	want, err := json.Marshal(filledStore{append(strings.Fields(server.Command), server.Args...), keys, size})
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
	if err := r.needSpace(float64(keys) * float64(cluster.KeyBytes+size)); err != nil {
		return "", err
	}
	var values report.Figures
	err = r.with(ctx, server, dir, 1, func(c *cluster.Cluster) (err error) {
		values, err = r.fill(ctx, c, keys, size)
		return err
	})
	if err != nil {
		return "", err
	}
	r.record(server, fmt.Sprintf("filled, values of %d bytes", size), keys, values)
	return dir, os.WriteFile(label, want, 0o600)
}

// fill puts every key once.
func (r *storeRun) fill(ctx context.Context, c *cluster.Cluster, keys uint64, size int) (report.Figures, error) {
	written, cpu := c.Written(), c.Members.CPU()
	start := time.Now()
	err := c.Client.Fill(ctx, cluster.Fill{Puts: keys, Size: size})
	took := time.Since(start)
	return report.Figures{
		report.Ops:           float64(keys) / took.Seconds(),
		report.CPU:           load.Micros(c.Members.CPU()-cpu) / float64(keys),
		report.Seconds:       took.Seconds(),
		report.Amplification: (c.Written() - written) / (float64(keys) * float64(cluster.KeyBytes+size)),
	}, err
}
