package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const (
	putClients = 256
	pacedRate  = 3000 // puts per second
	joinValue  = 1024 // bytes; ten million of these are 10 GB
	largeValue = 16 << 10
	// compactionPause is the time between compactions of a long load. Kubernetes' is five minutes.
	compactionPause = 30 * time.Second
	nextPages       = 9
)

// etcdProgram is built by test/conformance/build.sh. If it is empty, the "page" row omits etcd.
var etcdProgram = "etcd-3.7"

var storeRows = []storeRow{
	{"puts", "256 clients put over random keys of 10 thousand; three members", (*storeRun).puts},
	{"fill", "one member gets all keys, in transactions of 128", (*storeRun).fillAll},
	{"start", "that member starts after a clean stop, and after kill -9", (*storeRun).start},
	{"latency", "3,000 puts per second with few keys, with all, and during a compaction", (*storeRun).latency},
	{"memory", "memory with all keys, 3,000 puts per second and 16 clients that get", (*storeRun).resident},
	{"written", "what is written to disk while random keys are overwritten", (*storeRun).bytesWritten},
	{"join", "an empty member joins, and gets 10 GB", (*storeRun).join},
	{"tail", "512 callers with a state of 1 GB, for as long as -soak says; three members", (*storeRun).tail},
	{"page", "pages of 500 keys of a million, compared with etcd", (*storeRun).pages},
	{"large", "one member with 30 GB starts", (*storeRun).large},
}

// window returns the length of this part's measurements.
func (s *scale) window() time.Duration { return 5 * s.length }

// longWindow is for the tail latency of fixed-rate puts. A window may miss the store's flushes; this one spans several.
func (s *scale) longWindow() time.Duration { return 6 * s.window() }

// fewKeys is a thousandth of a full store: ten thousand of ten million.
func (s *scale) fewKeys() uint64 { return s.store.keys / 1000 }

// largeKeys is the number of keys that take 30 GB, if a full store has ten million.
func (s *scale) largeKeys() uint64 { return s.store.keys * 183 / 1000 }

// with starts a cluster with the data below dir, and stops it cleanly after use.
func (r *storeRun) with(ctx context.Context, server cluster.Server, dir string, members int,
	use func(*cluster.Cluster) error) error {
	spec := cluster.Spec{Server: server, Dir: dir, Members: members}
	return cluster.Run(ctx, spec, syscall.SIGTERM, func(c *cluster.Cluster) error {
		if err := c.Client.GrantLease(ctx); err != nil {
			return err
		}
		return use(c)
	})
}

// withEmpty is with for a cluster that no other row uses.
func (r *storeRun) withEmpty(ctx context.Context, server cluster.Server, members int,
	use func(*cluster.Cluster) error) error {
	return r.inDirectory(func(dir string) error { return r.with(ctx, server, dir, members, use) })
}

// withFilled is with for one member that has the given number of keys.
func (r *storeRun) withFilled(ctx context.Context, server cluster.Server, keys uint64,
	use func(*cluster.Cluster) error) error {
	dir, err := r.fillStore(ctx, server, keys, valueBytes)
	if err != nil {
		return err
	}
	return r.with(ctx, server, dir, 1, use)
}

// eachFilled measures each server in each round, on a filled store of each size.
func (r *storeRun) eachFilled(ctx context.Context, sizes []uint64,
	measure func(context.Context, filledRun) error) error {
	return r.each(func(server cluster.Server) error {
		for _, keys := range sizes {
			err := r.withFilled(ctx, server, keys, func(c *cluster.Cluster) error {
				return measure(ctx, filledRun{c, server, keys})
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// filledRun is a running member with a filled store.
type filledRun struct {
	*cluster.Cluster
	server cluster.Server
	keys   uint64
}

func (f filledRun) pacedPuts() load.Load {
	return load.Load{Op: f.Client.PutAny(f.keys, valueBytes), Clients: putClients, Rate: pacedRate}
}

func (r *storeRun) puts(ctx context.Context) error {
	return r.each(func(server cluster.Server) error {
		return r.withEmpty(ctx, server, serverMembers, func(c *cluster.Cluster) error {
			puts := load.Load{Op: c.Client.PutAny(r.fewKeys(), valueBytes), Clients: putClients}
			values, err := r.measure(ctx, c, puts, r.window())
			r.record(server, "256 clients put", r.fewKeys(), values)
			return err
		})
	})
}

// fillAll reuses a kept store in the first round only.
func (r *storeRun) fillAll(ctx context.Context) error {
	return inRounds(r.runner, r.servers, func(server cluster.Server, round int) error {
		if round > 1 {
			if err := os.RemoveAll(r.filledDir(server, r.store.keys, valueBytes)); err != nil {
				return err
			}
		}
		_, err := r.fillStore(ctx, server, r.store.keys, valueBytes)
		return err
	})
}

func (r *storeRun) start(ctx context.Context) error {
	return r.each(func(server cluster.Server) error {
		// The start time with few keys is the baseline that does not depend on the store.
		if err := r.starts(ctx, server, r.fewKeys(), valueBytes); err != nil {
			return err
		}
		return r.starts(ctx, server, r.store.keys, valueBytes)
	})
}

func (r *storeRun) large(ctx context.Context) error {
	return r.each(func(server cluster.Server) error {
		if r.store.filled == "" {
			defer os.RemoveAll(r.filledDir(server, r.largeKeys(), largeValue))
		}
		return r.starts(ctx, server, r.largeKeys(), largeValue)
	})
}

// stops are the ways in which a member stops before its start is measured.
var stops = []struct {
	signal syscall.Signal
	title  string
}{{syscall.SIGTERM, "start after a clean stop"}, {syscall.SIGKILL, "start after kill -9"}}

// starts measures the time from a member's start to its first response. Some keys are written before kill -9, so that
// the log has entries that the store may not have yet. The files are still in the page cache, as after an upgrade.
func (r *storeRun) starts(ctx context.Context, server cluster.Server, keys uint64, size int) error {
	dir, err := r.fillStore(ctx, server, keys, size)
	if err != nil {
		return err
	}
	some := cluster.Fill{Puts: keys / 50, Size: size, Order: cluster.Scattered(keys)}
	return r.with(ctx, server, dir, 1, func(c *cluster.Cluster) error {
		for _, stop := range stops {
			if err := c.Client.Fill(ctx, some); err != nil {
				return err
			}
			values, err := restart(ctx, c.Members[0], stop.signal)
			if err != nil {
				return err
			}
			r.record(server, fmt.Sprintf("%s, values of %d bytes", stop.title, size), keys, values)
		}
		return nil
	})
}

func restart(ctx context.Context, m *cluster.Member, signal syscall.Signal) (report.Figures, error) {
	stopping := time.Now()
	if err := m.Stop(signal); err != nil {
		return nil, err
	}
	starting := time.Now()
	if err := m.Start(ctx); err != nil {
		return nil, err
	}
	err := m.AwaitServing(ctx)
	return report.Figures{
		report.Seconds:    time.Since(starting).Seconds(),
		"time to stop, s": starting.Sub(stopping).Seconds(),
		report.Resident:   m.MiB(cluster.Resident),
	}, err
}

func (r *storeRun) latency(ctx context.Context) error {
	return r.eachFilled(ctx, []uint64{r.fewKeys(), r.store.keys}, r.latencyOf)
}

func (r *storeRun) latencyOf(ctx context.Context, f filledRun) error {
	quiet, err := r.measure(ctx, f.Cluster, f.pacedPuts(), r.longWindow())
	if err != nil {
		return err
	}
	r.record(f.server, "3,000 puts per second", f.keys, quiet)
	if f.keys == r.fewKeys() {
		return nil
	}
	history := cluster.Fill{Puts: f.keys / 10, Size: valueBytes, Order: cluster.Scattered(f.keys)}
	if err := f.Client.Fill(ctx, history); err != nil {
		return err
	}
	if err := f.Client.Compact(ctx); err != nil {
		return err
	}
	during, err := r.measureNow(ctx, f.Cluster, f.pacedPuts(), r.longWindow())
	if err != nil {
		return err
	}
	r.record(f.server, "3,000 puts per second during a compaction", f.keys, during)
	return nil
}

func (r *storeRun) resident(ctx context.Context) error {
	return r.eachFilled(ctx, []uint64{r.store.keys}, r.residentOf)
}

func (r *storeRun) residentOf(ctx context.Context, f filledRun) error {
	stopGets := load.Load{Op: f.Client.GetAny(f.keys), Clients: 16}.Start(ctx)
	values, err := r.measureNow(ctx, f.Cluster, f.pacedPuts(), 2*r.window())
	gets := stopGets()
	if err != nil {
		return err
	}
	delete(values, report.CPU) // it includes the gets
	values[report.Resident] = f.Members.MiB(cluster.Resident)
	values["peak memory, MiB"] = f.Members.MiB(cluster.PeakResident)
	values["gets per second"] = gets.OpsPerSec
	values["p50 latency of gets, us"], values["p99 latency of gets, us"] = gets.P50us, gets.P99us
	r.record(f.server, "memory under load", f.keys, values)
	return nil
}

func (r *storeRun) bytesWritten(ctx context.Context) error {
	return r.eachFilled(ctx, []uint64{r.store.keys / 10, r.store.keys}, r.bytesWrittenBy)
}

// bytesWrittenBy waits before and after until the member stops writing, so that no background work carries over.
func (r *storeRun) bytesWrittenBy(ctx context.Context, f filledRun) error {
	warmUp, puts := f.keys/4, f.keys/2
	if err := f.overwrite(ctx, 0, warmUp); err != nil {
		return err
	}
	written := settle(ctx, f.Cluster)
	start, cpu := time.Now(), f.Members.CPU()
	if err := f.overwrite(ctx, warmUp, warmUp+puts); err != nil {
		return err
	}
	written = settle(ctx, f.Cluster) - written
	r.record(f.server, "overwritten", f.keys, report.Figures{
		report.Amplification: written / float64(puts*(cluster.KeyBytes+valueBytes)),
		report.CPU:           load.Micros(f.Members.CPU()-cpu) / float64(puts),
		report.Seconds:       time.Since(start).Seconds(),
	})
	return ctx.Err()
}

// overwrite puts a range of the scattered keys in small transactions, and compacts after each tenth of all keys.
func (f filledRun) overwrite(ctx context.Context, from, to uint64) error {
	order := cluster.Scattered(f.keys)
	for ; from < to; from += f.keys / 10 {
		puts := cluster.Fill{Puts: min(to-from, f.keys/10), Size: valueBytes, PerTxn: 16, Clients: 64}
		puts.Order = func(i uint64) uint64 { return order(from + i) }
		if err := f.Client.Fill(ctx, puts); err != nil {
			return err
		}
		if err := f.Client.Compact(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *storeRun) tail(ctx context.Context) error {
	keys := r.store.keys / 10
	if err := r.needSpace(serverMembers * float64(keys) * (cluster.KeyBytes + joinValue)); err != nil {
		return err
	}
	return r.each(func(server cluster.Server) error {
		return r.withEmpty(ctx, server, serverMembers, func(c *cluster.Cluster) error {
			if _, err := r.fill(ctx, c, keys, joinValue); err != nil {
				return err
			}
			puts := load.Load{Op: c.Client.PutAny(keys, joinValue), Clients: library.ManyCallers}
			values, err := r.measureCompacting(ctx, c, puts, r.soak)
			if err != nil {
				return err
			}
			r.record(server, "512 callers put", keys, values)
			return nil
		})
	})
}
