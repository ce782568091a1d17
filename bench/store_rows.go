package main

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// These are the names of values that only the part store has. The second group has a goal each: see storeGoals.
const (
	valSeconds   = "seconds"
	valClientCPU = "clientCPUusPerOp"
	valWritten   = "writtenPerByte" // bytes written to disk for each byte of a key or value that was put
	valNewcomer  = "newcomerCores"  // that a member takes while it is filled

	valPutsOver     = "putsOverMemory"
	valCPUOver      = "cpuOverMemory"
	valStart        = "startSeconds"
	valStartKilled  = "startAfterKillSeconds"
	valLargeStart   = "largeStartSeconds"
	valLargeKilled  = "largeStartAfterKillSeconds"
	valP99Keys      = "p99OverFewKeys"
	valP99Compact   = "p99CompactingOverQuiet"
	valPeak         = "peakRSSMiB"
	valWrittenTenth = "writtenPerByteTenth"
	valWrittenFull  = "writtenPerByteFull"
	valJoin         = "writesWhileJoining"
	valJoinOverCopy = "joinOverPlainCopy"
	valTail         = "p99OverP50Full"
	valPageFirst    = "firstPageOverEtcd"
	valPageNext     = "nextPagesOverEtcd"
)

// storeGoals are in the order of the rows. The sizes are those of ten million keys.
var storeGoals = []goal{
	{valPutsOver, "puts a second, 256 clients, over those with the memory store", 0.8, true},
	{valCPUOver, "CPU a put, over that with the memory store", 1.35, false},
	{valStart, "seconds to start with 10 million keys (3 GB), after a clean stop", 1, false},
	{valStartKilled, "seconds to start with 10 million keys (3 GB), after kill -9", 5, false},
	{valP99Keys, "put p99 with 10 million keys, over that with 10 thousand", 1.5, false},
	{valP99Compact, "put p99 during a compaction, over that before", 2, false},
	{valPeak, "most MiB resident with 10 million keys", 1.1 * 1024, false},
	{valWrittenTenth, "bytes written a byte put, 1 million keys", 5, false},
	{valWrittenFull, "bytes written a byte put, 10 million keys", 8, false},
	{valJoin, "writes while an empty member is filled with 10 GB, over those without it", 0.8, true},
	{valJoinOverCopy, "time until an empty member with 10 GB votes, over that of a plain copy", 3, false},
	{valTail, "put p99 over p50, 512 callers, a state of 1 GB, over five minutes", goalTail, false},
	{valPageFirst, "time of the first 500 keys of a million and their count, over etcd's", 1, false},
	{valPageNext, "time of the next pages, over etcd's", 1, false},
	{valLargeStart, "seconds to start with 30 GB (values of 16 KiB), after a clean stop", 5, false},
	{valLargeKilled, "seconds to start with 30 GB (values of 16 KiB), after kill -9", 5, false},
}

const (
	putClients = 256
	pacedRate  = 3000 // puts a second
	joinValue  = 1024 // bytes; ten million of these are 10 GB
	largeValue = 16 << 10
	pageKeys   = 500
	// compactionPause is the time between compactions of a long load. Kubernetes' is five minutes.
	compactionPause = 30 * time.Second
	nextPages       = 9
	// fillRate and overwriteRate are keys a second on a slow machine, for estimates.
	fillRate, overwriteRate = 60_000, 30_000
	// joinRate is how many bytes a second a new member is sent, about.
	joinRate = 100 * mib
)

// etcdProgram is built by conformance/build.sh. The row page leaves etcd out if it is empty.
var etcdProgram = "etcd-3.7"

var storeRows = []storeRow{
	{"puts", "256 clients put over random keys of 10 thousand; three members", false, (*storeRun).puts,
		func(s *scale) time.Duration { return time.Duration(s.rounds) * (s.window() + s.warmUp + 3*time.Second) }},
	{"fill", "one member gets all keys, in transactions of 128", false, (*storeRun).fillAll,
		func(s *scale) time.Duration { return at(s.store.keys, fillRate) }},
	{"start", "that member starts after a clean stop, and after kill -9", false, (*storeRun).start,
		func(s *scale) time.Duration { return at(s.store.keys/50, overwriteRate) + 20*time.Second }},
	{"latency", "3,000 puts a second with few keys, with all, and during a compaction", false,
		(*storeRun).latency, func(s *scale) time.Duration {
			return at(s.store.keys/10, overwriteRate) + 3*(s.longWindow()+s.warmUp) + 5*time.Second
		}},
	{"memory", "memory with all keys, 3,000 puts a second and 16 clients that get", false, (*storeRun).resident,
		func(s *scale) time.Duration { return 2*s.window() + 5*time.Second }},
	{"written", "what is written to disk while random keys are overwritten", false, (*storeRun).bytesWritten,
		func(s *scale) time.Duration {
			return at(s.store.keys/10, fillRate) + at(s.store.keys*33/40, overwriteRate) + 20*time.Second
		}},
	{"join", "an empty member joins, and gets 10 GB", false, (*storeRun).join,
		func(s *scale) time.Duration {
			return at(s.store.keys, fillRate/4) + 3*at(s.store.keys*joinValue, joinRate) + 5*s.joinLength()
		}},
	{"tail", "512 callers with a state of 1 GB, for as long as -soak says; three members", false, (*storeRun).tail,
		func(s *scale) time.Duration { return s.soak + at(s.store.keys*3/10, fillRate) + s.warmUp }},
	{"page", "pages of 500 keys of a million, beside etcd", false, (*storeRun).pages,
		func(s *scale) time.Duration { return 2*at(s.store.keys/10, fillRate) + 2*s.window() }},
	{"large", "one member with 30 GB starts", true, (*storeRun).large,
		func(s *scale) time.Duration { return at(s.largeKeys()*20, fillRate) }},
}

// at returns how long n keys take at a rate.
func at(n uint64, rate float64) time.Duration { return secondsOf(float64(n) / rate) }

// window is how long the measurements of this part are.
func (s *scale) window() time.Duration { return 5 * s.length }

// longWindow is for the slowest of paced puts. A window may or may not have a flush of the store, and this has several.
func (s *scale) longWindow() time.Duration { return 6 * s.window() }

// fewKeys are ten thousand if a full store has ten million.
func (s *scale) fewKeys() uint64 { return s.store.keys / 1000 }

// largeKeys is how many keys have 30 GB if a full store has ten million.
func (s *scale) largeKeys() uint64 { return s.store.keys * 183 / 1000 }

// with opens a cluster, and stops it after use.
func (r *storeRun) with(ctx context.Context, e engine, dir string, members int, use func(*serverCluster) error) error {
	c, err := r.open(ctx, e, dir, members)
	if err != nil {
		return err
	}
	return errors.Join(use(c), c.stop(syscall.SIGTERM))
}

// scratch returns a new folder for a cluster that no other row uses.
func (r *storeRun) scratch() (dir string, remove func(), err error) {
	dir, err = os.MkdirTemp(r.dir, r.row+"-*")
	return dir, func() { os.RemoveAll(dir) }, err
}

func (r *storeRun) puts(ctx context.Context) error {
	found := map[string][]map[string]float64{} // by the engine, in each round
	keys := r.fewKeys()
	for range r.rounds {
		if err := r.each(func(e engine) error {
			dir, remove, err := r.scratch()
			if err != nil {
				return err
			}
			defer remove()
			return r.with(ctx, e, dir, 3, func(c *serverCluster) error {
				values, err := r.measure(ctx, c, storeLoad{do: c.client.putAny(keys, valueBytes), clients: putClients},
					r.window())
				found[e.name] = append(found[e.name], values)
				return err
			})
		}); err != nil {
			return err
		}
	}
	base := found[memoryEngine]
	if base == nil || len(r.engines) == 1 {
		r.tell("nothing to compare with: name two servers with -store, one of them %s", memoryEngine)
	}
	for _, e := range r.engines {
		// of returns the median of the rounds.
		of := func(get func(round int) float64) float64 {
			var all []float64
			for round := range r.rounds {
				all = append(all, get(round))
			}
			return median(all)
		}
		rounds, values := found[e.name], map[string]float64{}
		for name := range rounds[0] {
			values[name] = of(func(i int) float64 { return rounds[i][name] })
		}
		if base != nil && e.name != memoryEngine {
			values[valPutsOver] = of(func(i int) float64 { return rounds[i][valOps] / base[i][valOps] })
			if values[valCPU] > 0 { // there may be no /proc
				values[valCPUOver] = of(func(i int) float64 { return rounds[i][valCPU] / base[i][valCPU] })
			}
		}
		r.point(e, "256 clients put", keys, values)
	}
	return nil
}

func (r *storeRun) fillAll(ctx context.Context) error {
	return r.each(func(e engine) error {
		_, err := r.fillStore(ctx, e, r.store.keys, valueBytes)
		return err
	})
}

func (r *storeRun) start(ctx context.Context) error {
	return r.each(func(e engine) error {
		// What a start takes with few keys has nothing to do with the store.
		for _, keys := range []uint64{r.fewKeys(), r.store.keys} {
			dir, err := r.fillStore(ctx, e, keys, valueBytes)
			if err != nil {
				return err
			}
			clean, killed := valStart, valStartKilled
			if keys != r.store.keys {
				clean, killed = valSeconds, valSeconds
			}
			if err := r.starts(ctx, e, dir, keys, valueBytes, clean, killed); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *storeRun) large(ctx context.Context) error {
	return r.each(func(e engine) error {
		dir, err := r.fillStore(ctx, e, r.largeKeys(), largeValue)
		if err != nil {
			return err
		}
		if r.store.filled == "" {
			defer os.RemoveAll(dir)
		}
		return r.starts(ctx, e, dir, r.largeKeys(), largeValue, valLargeStart, valLargeKilled)
	})
}

// starts measures how long a member takes from its start to its first answer. Before kill -9 some keys are written, so
// that the log has what the store may not have yet. The files are still in the page cache, as after an upgrade.
func (r *storeRun) starts(ctx context.Context, e engine, dir string, keys uint64, size int,
	clean, killed string) error {
	for _, last := range []struct {
		signal      syscall.Signal
		what, value string
	}{{syscall.SIGTERM, "start after a clean stop", clean}, {syscall.SIGKILL, "start after kill -9", killed}} {
		c, err := r.open(ctx, e, dir, 1)
		if err != nil {
			return err
		}
		err = c.client.putAll(ctx, keys/50, size, txnOps, fillClients, scattered(keys))
		stopping := time.Now()
		if err = errors.Join(err, c.stop(last.signal)); err != nil {
			return err
		}
		stopped := time.Since(stopping)
		starting := time.Now()
		if c, err = r.open(ctx, e, dir, 1); err != nil {
			return err
		}
		took := time.Since(starting)
		r.tell("%s: the stop has taken %v", last.what, stopped.Round(time.Millisecond))
		r.point(e, last.what, keys, map[string]float64{valSeconds: took.Seconds(), last.value: took.Seconds(),
			valRSS: c.residentMiB()})
		if err := c.stop(syscall.SIGTERM); err != nil {
			return err
		}
	}
	return nil
}

func (r *storeRun) latency(ctx context.Context) error {
	return r.each(func(e engine) error {
		few, all := r.fewKeys(), r.store.keys
		p99 := 0.0
		for _, keys := range []uint64{few, all} {
			dir, err := r.fillStore(ctx, e, keys, valueBytes)
			if err != nil {
				return err
			}
			if err := r.with(ctx, e, dir, 1, func(c *serverCluster) error {
				load := storeLoad{do: c.client.putAny(keys, valueBytes), clients: putClients, rate: pacedRate}
				quiet, err := r.measure(ctx, c, load, r.longWindow())
				if err != nil {
					return err
				}
				if keys == all {
					quiet[valP99Keys] = quiet[valP99] / p99
				}
				p99 = quiet[valP99]
				r.point(e, "3,000 puts a second", keys, quiet)
				if keys == few {
					return nil
				}
				if err := c.client.putAll(ctx, keys/10, valueBytes, txnOps, fillClients, scattered(keys)); err != nil {
					return err
				}
				if err := c.client.compact(ctx); err != nil {
					return err
				}
				during, err := r.measureNow(ctx, c, load, r.longWindow())
				if err != nil {
					return err
				}
				during[valP99Compact] = during[valP99] / p99
				r.point(e, "the same, from a compaction on", keys, during)
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *storeRun) resident(ctx context.Context) error {
	return r.each(func(e engine) error {
		keys := r.store.keys
		dir, err := r.fillStore(ctx, e, keys, valueBytes)
		if err != nil {
			return err
		}
		return r.with(ctx, e, dir, 1, func(c *serverCluster) error {
			reading, stop := context.WithCancel(ctx)
			read := make(chan Result, 1)
			go func() { read <- storeLoad{do: c.client.getAny(keys), clients: 16}.until(reading) }()
			values, err := r.measureNow(ctx, c, storeLoad{do: c.client.putAny(keys, valueBytes), clients: putClients,
				rate: pacedRate}, 2*r.window())
			stop()
			gets := <-read
			if err != nil {
				return err
			}
			pid := c.members[0].cmd.Process.Pid
			delete(values, valCPU) // it has the gets, too
			values[valRSS] = c.residentMiB()
			if peak := procField(pid, "status", "VmHWM:"); peak > 0 {
				values[valPeak] = peak / 1024
			}
			r.tell("meanwhile %s gets a second, p50 %s, p99 %s", count(gets.OpsPerSec), micros(gets.P50us),
				micros(gets.P99us))
			r.point(e, "memory under load", keys, values)
			return nil
		})
	})
}

// bytesWritten overwrites random keys in small transactions, with a compaction of the history for each tenth of the
// keys. Before and after, it waits until the member writes nothing, so that no work is left to the next.
func (r *storeRun) bytesWritten(ctx context.Context) error {
	const ops, clients = 16, 64
	return r.each(func(e engine) error {
		for _, size := range []struct {
			keys  uint64
			value string
		}{{r.store.keys / 10, valWrittenTenth}, {r.store.keys, valWrittenFull}} {
			dir, err := r.fillStore(ctx, e, size.keys, valueBytes)
			if err != nil {
				return err
			}
			if err := r.with(ctx, e, dir, 1, func(c *serverCluster) error {
				next, order := uint64(0), scattered(size.keys)
				overwrite := func(n uint64) error {
					for end := next + n; next < end; {
						step := min(end-next, size.keys/10)
						from := next
						err := c.client.putAll(ctx, step, valueBytes, ops, clients,
							func(i uint64) uint64 { return order(from + i) })
						if err = errors.Join(err, c.client.compact(ctx)); err != nil {
							return err
						}
						next += step
					}
					return c.settle(ctx)
				}
				if err := overwrite(size.keys / 4); err != nil {
					return err
				}
				start, cpu, written := time.Now(), c.cpu(), c.written()
				puts := size.keys / 2
				if err := overwrite(puts); err != nil {
					return err
				}
				ratio := (c.written() - written) / float64(puts*(keyBytes+valueBytes))
				values := map[string]float64{valWritten: ratio, valCPU: us(c.cpu()-cpu) / float64(puts),
					valSeconds: time.Since(start).Seconds()}
				if ratio > 0 { // there may be no /proc
					values[size.value] = ratio
				}
				r.point(e, "overwritten", size.keys, values)
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// settle waits until next to nothing was written to the members' disk for a second, or for two minutes.
func (c *serverCluster) settle(ctx context.Context) error {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline) && ctx.Err() == nil; {
		before := c.written()
		sleep(ctx, time.Second)
		if c.written()-before < 2*mib {
			break
		}
	}
	return ctx.Err()
}

func (r *storeRun) tail(ctx context.Context) error {
	return r.each(func(e engine) error {
		keys := r.store.keys / 10
		if err := r.needRoom(3 * float64(keys) * (keyBytes + joinValue)); err != nil {
			return err
		}
		dir, remove, err := r.scratch()
		if err != nil {
			return err
		}
		defer remove()
		return r.with(ctx, e, dir, 3, func(c *serverCluster) error {
			if _, err := r.fill(ctx, c, keys, joinValue); err != nil {
				return err
			}
			values, err := r.measureCompacting(ctx, c,
				storeLoad{do: c.client.putAny(keys, joinValue), clients: fillConc}, r.soak)
			if err != nil {
				return err
			}
			values[valTail] = values[valP99] / values[valP50]
			r.point(e, "512 callers put", keys, values)
			return nil
		})
	})
}
