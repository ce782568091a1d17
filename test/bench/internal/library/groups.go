package library

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const (
	idleEntries = 12  // entries per idle group
	newGroups   = 200 // groups whose creation is timed

	// joinConcurrency is how many groups are joined, or written to, at a time.
	joinConcurrency = 256
)

// balsaHosts are three hosts in this process. Every group has a member on each of them.
type balsaHosts struct {
	members  []balsa.Member
	hosts    []*balsa.Host
	groups   [][]*balsa.Node[[]byte, struct{}] // indexed by group, then by host
	machines [][]*counter
}

func openBalsaHosts(dir string) (*balsaHosts, error) {
	members, err := freeMembers(3)
	if err != nil {
		return nil, err
	}
	b := &balsaHosts{members: members}
	for _, m := range members {
		h, err := balsa.OpenHost(context.Background(), balsa.Config{
			Dir: filepath.Join(dir, fmt.Sprint(m.ID)), ID: m.ID, Members: members,
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, errors.Join(err, b.close())
		}
		b.hosts = append(b.hosts, h)
	}
	return b, nil
}

func (b *balsaHosts) close() error {
	errs := make([]error, len(b.hosts))
	var all sync.WaitGroup
	for i, h := range b.hosts {
		all.Go(func() { errs[i] = h.Close() })
	}
	all.Wait()
	return errors.Join(errs...)
}

// join joins a group on all hosts, and returns its members.
func (b *balsaHosts) join(id balsa.GroupID) ([]*balsa.Node[[]byte, struct{}], []*counter, error) {
	nodes := make([]*balsa.Node[[]byte, struct{}], len(b.hosts))
	machines := make([]*counter, len(b.hosts))
	for i, h := range b.hosts {
		var err error
		machines[i] = &counter{}
		group := balsa.GroupConfig{ID: id, Members: b.members}
		nodes[i], err = balsa.StartGroup(context.Background(), h, group, machines[i])
		if err != nil {
			return nil, nil, err
		}
	}
	return nodes, machines, nil
}

// add joins n groups, with IDs starting at 1, and writes some entries to each.
func (b *balsaHosts) add(n, entries int) error {
	b.groups, b.machines = make([][]*balsa.Node[[]byte, struct{}], n), make([][]*counter, n)
	return load.ForEach(n, joinConcurrency, func(i int) (err error) {
		b.groups[i], b.machines[i], err = b.join(balsa.GroupID(i + 1))
		if err != nil {
			return err
		}
		return load.ForEach(entries, entries, func(int) error {
			ctx, cancel := context.WithTimeout(context.Background(), 4*leaderTimeout) // all groups start at once
			defer cancel()
			_, err := b.groups[i][i%len(b.hosts)].Propose(ctx, make([]byte, 128))
			return err
		})
	})
}

// idleGroups measures the cost of idle groups, and how soon an additional new group serves requests.
func idleGroups(spec ChildSpec, emit emitFunc) (err error) {
	b, err := openBalsaHosts(spec.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.close()) }()
	before := heapBytes()
	start := time.Now()
	if err := b.add(spec.Groups, idleEntries); err != nil {
		return err
	}
	creationTime := time.Since(start)
	awaitQuiet(spec.Length)
	cpu := load.OwnCPU()
	start = time.Now()
	time.Sleep(spec.Length)
	all := report.Figures{
		"CPU, % of a core":      100 * float64(load.OwnCPU()-cpu) / float64(time.Since(start)),
		"memory per member, KB": float64(heapBytes()-before) / 1000 / float64(spec.Groups*len(b.hosts)),
		"goroutines":            float64(runtime.NumGoroutine()),
		"time to create them, with a dozen entries each, s": creationTime.Seconds(),
	}
	if files, err := os.ReadDir("/proc/self/fd"); err == nil {
		all["open files"] = float64(len(files))
	}
	disk := 0.0
	for _, h := range b.hosts {
		disk += float64(h.Status().LogBytes)
	}
	all["WAL bytes per byte of their entries"] = disk / float64(spec.Groups*len(b.hosts)*idleEntries*128)
	serve := func(ctx context.Context, call load.Call) error {
		nodes, _, err := b.join(balsa.GroupID(spec.Groups + call.Number + 1))
		if err != nil {
			return err
		}
		_, err = nodes[0].Propose(ctx, make([]byte, 128))
		return err
	}
	r := load.Load{Op: serve, Clients: 1, Count: newGroups}.Run(context.Background())
	all["time until a new group serves, p50, us"], all["time until a new group serves, p99, us"] = r.P50us, r.P99us
	emit(report.At("idle", spec.Groups, "groups"), "Balsa", all)
	return r.Err()
}

// heapBytes returns the size of the live heap plus the goroutine stacks.
func heapBytes() int64 {
	runtime.GC()
	runtime.GC() // frees what the first collection evicted from sync.Pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// awaitQuiet waits until this process is nearly idle, for at most ten times length.
func awaitQuiet(length time.Duration) {
	for range 10 {
		before := load.OwnCPU()
		time.Sleep(length)
		if load.OwnCPU()-before < length/100 {
			return
		}
	}
}

// activeGroups measures writes to a number of groups, each at its leader.
func activeGroups(spec ChildSpec, start func(dir string, n int) (*group, error), emit emitFunc) (err error) {
	c, err := start(spec.Dir, spec.Groups)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: CommandBytes}
	write := c.operation(OpWrite, made.next)
	warm, r := drive(write, spec.Callers, spec.WarmUp), drive(write, spec.Callers, spec.Length)
	emit(spec.Section, spec.System, report.FiguresOf(r))
	return cmp.Or(r.Err(), awaitApplied(c, uint64(warm.Done+r.Done), load.Grace))
}

func startBalsaGroups(dir string, n int) (*group, error) {
	b, err := openBalsaHosts(dir)
	if err != nil {
		return nil, err
	}
	if err := b.add(n, 1); err != nil {
		return nil, errors.Join(err, b.close())
	}
	time.Sleep(4 * time.Second) // until each group's preferred member is its leader
	writes := make([]func(context.Context, []byte) error, n)
	for i, nodes := range b.groups {
		leader := nodes[0].Status().Leader
		writes[i] = balsaWrite(nodes[max(leader, 1)-1])
	}
	return &group{
		write: roundRobin(writes),
		applied: func() []uint64 {
			all := make([]uint64, len(b.hosts))
			for _, machines := range b.machines {
				for host, m := range machines {
					all[host] += m.n.Load()
				}
			}
			return all
		},
		close: b.close,
	}, nil
}

// roundRobin returns a function that calls the next of writes on each call.
func roundRobin(writes []func(context.Context, []byte) error) func(context.Context, []byte) error {
	var next atomic.Uint64
	return func(ctx context.Context, command []byte) error {
		return writes[next.Add(1)%uint64(len(writes))](ctx, command)
	}
}
