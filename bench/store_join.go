package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const joinClients = 64

// joinLength is the length of each measurement of the existing members: 150 s with ten million keys.
func (s *scale) joinLength() time.Duration {
	return max(s.window(), time.Duration(s.store.keys)*15*time.Microsecond)
}

// joinRun is a cluster under write load while a member joins it and leaves again.
type joinRun struct {
	*storeRun
	engine  engine
	cluster *serverCluster
	empty   *serverProcess
	cores   []int // CPUs reserved for the new member; nil if all are shared
}

func (r *storeRun) join(ctx context.Context) error {
	return r.each(func(e engine) error {
		keys, others := r.store.keys, r.store.others
		if err := r.needSpace(float64(others+1) * float64(keys) * (keyBytes + joinValue)); err != nil {
			return err
		}
		return r.withEmpty(ctx, e, others, func(c *serverCluster) error {
			if _, err := r.fill(ctx, c, keys, joinValue); err != nil {
				return err
			}
			if err := c.settle(ctx); err != nil {
				return err
			}
			empty := &serverProcess{engine: e, name: "empty", dir: c.members[0].dir + "-empty",
				port: r.port + portStep*others, cluster: []string{"--join", "http://" + c.members[0].address()}}
			defer empty.stop(syscall.SIGKILL) // the others are stopped later, which needs no quorum
			j := &joinRun{storeRun: r, engine: e, cluster: c, empty: empty}
			if err := j.timeJoin(ctx); err != nil {
				return err
			}
			return j.run(ctx)
		})
	})
}

// timeJoin measures how long the new member takes to become a voter under a fixed-rate load, and compares that with a
// plain copy of the same files. Then it removes the member again.
func (j *joinRun) timeJoin(ctx context.Context) error {
	store := filepath.Join(j.cluster.members[0].dir, "member", "store")
	if _, err := os.Stat(store); err != nil { // the keys are in memory
		store = filepath.Join(j.cluster.members[0].dir, "member", "snapshots")
	}
	bytes, copied, err := plainCopy(store, j.empty.dir+".copy")
	if err != nil {
		return err
	}
	paced := j.load()
	paced.rate = pacedRate
	values, id, err := j.whileCatchingUp(ctx, paced)
	if err != nil {
		return err
	}
	values["size of the store, GB"], values["time of a plain copy, s"] = float64(bytes)/1e9, copied.Seconds()
	j.record(j.engine, "3,000 puts per second while a member joins", j.store.keys, values)
	if err := j.leave(ctx, id); err != nil {
		return err
	}
	return os.RemoveAll(j.empty.dir)
}

// plainCopy sends the files of a directory over a loopback connection into one file, and fsyncs that.
func plainCopy(dir, to string) (bytes int64, took time.Duration, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, 0, err
	}
	defer listener.Close()
	start := time.Now()
	out, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return 0, 0, err
	}
	sent := make(chan error, 1)
	go func() { sent <- errors.Join(sendFiles(out, dir), out.Close()) }()
	in, err := listener.Accept()
	if err != nil {
		return 0, 0, err
	}
	defer in.Close()
	file, err := os.Create(to)
	if err != nil {
		return 0, 0, err
	}
	defer os.Remove(to)
	if bytes, err = io.Copy(file, in); err == nil {
		err = errors.Join(file.Sync(), <-sent)
	}
	return bytes, time.Since(start), errors.Join(err, file.Close())
}

func sendFiles(to io.Writer, dir string) error {
	return filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		file, err := os.Open(name)
		if errors.Is(err, fs.ErrNotExist) { // a compaction has removed it
			return nil
		}
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = io.Copy(to, file)
		return err
	})
}

// leave removes the new member.
func (j *joinRun) leave(ctx context.Context, id uint64) error {
	err := j.cluster.client.removeMember(ctx, id)
	_ = j.empty.stop(syscall.SIGKILL) // it may already have exited because it was removed
	return err
}

// run reserves a third of the CPUs for the new member, from the first measurement to the last. A real one has its own
// host. If it competed with the others for CPUs, the figure would mostly reflect how many the host has.
func (j *joinRun) run(ctx context.Context) error {
	all := ownCores()
	if j.store.shared || len(all) < 2 {
		j.logf("the new member shares the CPUs with the others")
		return j.compare(ctx)
	}
	n := max(len(all)/3, 1)
	j.cores = all[:n]
	j.logf("the new member has %d of the %d CPUs; the others and the clients have the rest", n, len(all))
	defer confine(os.Getpid(), all)
	err := confine(os.Getpid(), all[n:])
	for _, p := range j.cluster.members {
		err = errors.Join(err, confine(p.cmd.Process.Pid, all[n:]))
	}
	if err != nil {
		return err
	}
	return j.compare(ctx)
}

// compare measures the cluster without the new member twice, before it joins and after it has left, because a join
// takes long and a host's speed drifts.
func (j *joinRun) compare(ctx context.Context) error {
	// A freshly filled store has nothing to delete or merge yet. That work would be attributed to the new member.
	if _, err := j.puts(ctx, "64 clients put, just after the fill", 2*j.joinLength()); err != nil {
		return err
	}
	before, err := j.puts(ctx, "before a member joins", j.joinLength())
	if err != nil {
		return err
	}
	during, id, err := j.whileCatchingUp(ctx, j.load())
	if err != nil {
		return err
	}
	if _, err := j.puts(ctx, "with one member more", j.joinLength()); err != nil {
		return err
	}
	if err := j.leave(ctx, id); err != nil {
		return err
	}
	after, err := j.puts(ctx, "after it has left", j.joinLength())
	if err != nil {
		return err
	}
	during["throughput, relative to before and after"] = during[valOps] / ((before + after) / 2)
	j.record(j.engine, "while it was filled", j.store.keys, during)
	return nil
}

func (j *joinRun) load() storeLoad {
	return storeLoad{do: j.cluster.client.putAny(j.store.keys, valueBytes), clients: joinClients}
}

// puts measures the load, and returns its puts per second.
func (j *joinRun) puts(ctx context.Context, what string, length time.Duration) (float64, error) {
	values, err := j.measureCompacting(ctx, j.cluster, j.load(), length)
	if err != nil {
		return 0, err
	}
	j.record(j.engine, what, j.store.keys, values)
	return values[valOps], nil
}

// whileCatchingUp starts the new member, and measures the load until it is a voter.
func (j *joinRun) whileCatchingUp(ctx context.Context, l storeLoad) (values figures, id uint64, err error) {
	if err = j.empty.start(ctx); err == nil && j.cores != nil {
		err = confine(j.empty.cmd.Process.Pid, j.cores)
	}
	if err != nil {
		return nil, 0, err
	}
	joined, cancel := context.WithTimeout(ctx, serverTimeout+time.Duration(j.store.keys)*time.Millisecond)
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		var err error
		id, err = j.cluster.client.awaitVoter(joined, j.empty)
		failed <- err
		cancel()
	}()
	start := time.Now()
	values, err = j.measureCompacting(joined, j.cluster, l, 24*time.Hour)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		err = nil // the expected way for the load to end
	}
	if err := errors.Join(err, <-failed); err != nil {
		return nil, 0, err
	}
	values[valSeconds] = time.Since(start).Seconds()
	values["CPU cores of the new member"] = processCPU(j.empty.cmd.Process.Pid).Seconds() / values[valSeconds]
	return values, id, nil
}

// awaitVoter waits until a member has caught up and is a voter.
func (c *storeClient) awaitVoter(ctx context.Context, p *serverProcess) (id uint64, err error) {
	for {
		list, err := pb.NewClusterClient(c.conns[0]).MemberList(ctx, &pb.MemberListRequest{})
		if err == nil {
			for _, m := range list.Members {
				if m.Name == p.name && !m.IsLearner {
					return m.ID, nil
				}
			}
		}
		select {
		case <-p.exited:
			return 0, p.failure()
		case <-ctx.Done():
			return 0, fmt.Errorf("%s has not caught up: %w", p.name, ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// removeMember retries for a while, because a cluster rejects the removal of a member that was only just added.
func (c *storeClient) removeMember(ctx context.Context, id uint64) (err error) {
	for deadline := time.Now().Add(time.Minute); ; sleep(ctx, 200*time.Millisecond) {
		_, err = pb.NewClusterClient(c.conns[0]).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}
