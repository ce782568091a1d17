package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// valWritten is the write amplification: bytes written to disk for each byte of a key or value that was put.
const valWritten = "write amplification"

const (
	putClients = 256
	pacedRate  = 3000 // puts per second
	joinValue  = 1024 // bytes; ten million of these are 10 GB
	largeValue = 16 << 10
	pageKeys   = 500
	// compactionPause is the time between compactions of a long load. Kubernetes' is five minutes.
	compactionPause = 30 * time.Second
	nextPages       = 9
)

// etcdProgram is built by conformance/build.sh. If it is empty, the "page" row omits etcd.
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

// with opens a cluster, and stops it after use.
func (r *storeRun) with(ctx context.Context, e engine, dir string, members int, use func(*serverCluster) error) error {
	c, err := r.open(ctx, e, dir, members)
	if err != nil {
		return err
	}
	return errors.Join(use(c), c.stop(syscall.SIGTERM))
}

// withEmpty is with for a cluster that no other row uses.
func (r *storeRun) withEmpty(ctx context.Context, e engine, members int, use func(*serverCluster) error) error {
	return r.inDirectory(func(dir string) error { return r.with(ctx, e, dir, members, use) })
}

func (r *storeRun) puts(ctx context.Context) error {
	return inRounds(r.runner, r.engines, func(e engine, _ int) error {
		return r.withEmpty(ctx, e, 3, func(c *serverCluster) error {
			load := storeLoad{do: c.client.putAny(r.fewKeys(), valueBytes), clients: putClients}
			values, err := r.measure(ctx, c, load, r.window())
			r.record(e, "256 clients put", r.fewKeys(), values)
			return err
		})
	})
}

func (r *storeRun) fillAll(ctx context.Context) error {
	return r.each(func(e engine) error {
		_, err := r.fillStore(ctx, e, r.store.keys, valueBytes)
		return err
	})
}

func (r *storeRun) start(ctx context.Context) error {
	return r.each(func(e engine) error {
		// The start time with few keys is the baseline that does not depend on the store.
		for _, keys := range []uint64{r.fewKeys(), r.store.keys} {
			dir, err := r.fillStore(ctx, e, keys, valueBytes)
			if err != nil {
				return err
			}
			if err := r.starts(ctx, e, dir, keys, valueBytes); err != nil {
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
		return r.starts(ctx, e, dir, r.largeKeys(), largeValue)
	})
}

// starts measures the time from a member's start to its first response. Some keys are written before kill -9, so that
// the log has entries that the store may not have yet. The files are still in the page cache, as after an upgrade.
func (r *storeRun) starts(ctx context.Context, e engine, dir string, keys uint64, size int) error {
	for _, last := range []struct {
		signal syscall.Signal
		what   string
	}{{syscall.SIGTERM, "start after a clean stop"}, {syscall.SIGKILL, "start after kill -9"}} {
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
		r.record(e, fmt.Sprintf("%s, values of %d bytes", last.what, size), keys,
			figures{valSeconds: took.Seconds(), "time to stop, s": stopped.Seconds(), valRSS: c.residentMiB()})
		if err := c.stop(syscall.SIGTERM); err != nil {
			return err
		}
	}
	return nil
}

func (r *storeRun) latency(ctx context.Context) error {
	return r.each(func(e engine) error {
		few, all := r.fewKeys(), r.store.keys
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
				r.record(e, "3,000 puts per second", keys, quiet)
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
				r.record(e, "3,000 puts per second during a compaction", keys, during)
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
			delete(values, valCPU) // it includes the gets
			values[valRSS] = c.residentMiB()
			values["peak memory, MiB"], values["gets per second"] = peakMiB(c.members[0].cmd), gets.OpsPerSec
			values["p50 latency of gets, us"], values["p99 latency of gets, us"] = gets.P50us, gets.P99us
			r.record(e, "memory under load", keys, values)
			return nil
		})
	})
}

// bytesWritten overwrites random keys in small transactions, and compacts the history after each tenth of the keys.
// Before and after, it waits until the member stops writing, so that no background work carries over.
func (r *storeRun) bytesWritten(ctx context.Context) error {
	const ops, clients = 16, 64
	return r.each(func(e engine) error {
		for _, keys := range []uint64{r.store.keys / 10, r.store.keys} {
			dir, err := r.fillStore(ctx, e, keys, valueBytes)
			if err != nil {
				return err
			}
			if err := r.with(ctx, e, dir, 1, func(c *serverCluster) error {
				next, order := uint64(0), scattered(keys)
				overwrite := func(n uint64) error {
					for end := next + n; next < end; {
						step := min(end-next, keys/10)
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
				if err := overwrite(keys / 4); err != nil {
					return err
				}
				start, cpu, written := time.Now(), c.cpu(), c.written()
				puts := keys / 2
				if err := overwrite(puts); err != nil {
					return err
				}
				ratio := (c.written() - written) / float64(puts*(keyBytes+valueBytes))
				values := figures{valWritten: ratio, valCPU: us(c.cpu()-cpu) / float64(puts),
					valSeconds: time.Since(start).Seconds()}
				r.record(e, "overwritten", keys, values)
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// settle waits until the members' disk has been nearly idle for a second, for at most two minutes.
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
		if err := r.needSpace(3 * float64(keys) * (keyBytes + joinValue)); err != nil {
			return err
		}
		return r.withEmpty(ctx, e, 3, func(c *serverCluster) error {
			if _, err := r.fill(ctx, c, keys, joinValue); err != nil {
				return err
			}
			values, err := r.measureCompacting(ctx, c,
				storeLoad{do: c.client.putAny(keys, joinValue), clients: fillConc}, r.soak)
			if err != nil {
				return err
			}
			r.record(e, "512 callers put", keys, values)
			return nil
		})
	})
}
