package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const joinClients = 64

// joinLength is the length of each measurement of the existing members: 150 s with ten million keys.
func (s *scale) joinLength() time.Duration {
	return max(s.window(), time.Duration(s.store.keys)*15*time.Microsecond)
}

// joinRun is a cluster under write load while a member joins it and leaves again.
type joinRun struct {
	*storeRun
	*cluster.Cluster
	server cluster.Server
	empty  *cluster.Member // the latest new member
	cores  []int           // CPUs reserved for the new member; nil if all are shared
}

func (r *storeRun) join(ctx context.Context) error {
	return r.each(func(server cluster.Server) error {
		keys, others := r.store.keys, r.store.others
		if err := r.needSpace(float64(others+1) * float64(keys) * (cluster.KeyBytes + joinValue)); err != nil {
			return err
		}
		return r.withEmpty(ctx, server, others, func(c *cluster.Cluster) error {
			if _, err := r.fill(ctx, c, keys, joinValue); err != nil {
				return err
			}
			settle(ctx, c)
			j := &joinRun{storeRun: r, server: server, Cluster: c}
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
	store := filepath.Join(j.Members[0].Dir, "member", "store")
	if _, err := os.Stat(store); err != nil { // the keys are in memory
		store = filepath.Join(j.Members[0].Dir, "member", "snapshots")
	}
	bytes, copied, err := plainCopy(store, j.Members[0].Dir+".copy")
	if err != nil {
		return err
	}
	paced := j.closedLoop()
	paced.Rate = pacedRate
	values, id, err := j.whileCatchingUp(ctx, paced)
	if err != nil {
		return err
	}
	values["size of the store, GB"], values["time of a plain copy, s"] = float64(bytes)/1e9, copied.Seconds()
	j.record(j.server, "3,000 puts per second while a member joins", j.store.keys, values)
	if err := j.leave(ctx, id); err != nil {
		return err
	}
	return os.RemoveAll(j.empty.Dir)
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
	bytes, err = io.Copy(file, in)
	if err == nil {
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
	err := j.removeMember(ctx, id)
	_ = j.empty.Stop(syscall.SIGKILL) // it may already have exited because it was removed
	return err
}

// run reserves a third of the CPUs for the new member, from the first measurement to the last. A real one has its own
// host. If it competed with the others for CPUs, the figure would mostly reflect how many the host has.
func (j *joinRun) run(ctx context.Context) error {
	all := cluster.OwnCores()
	if j.store.shared || len(all) < 2 {
		j.logf("the new member shares the CPUs with the others")
		return j.compare(ctx)
	}
	n := max(len(all)/3, 1)
	j.cores = all[:n]
	j.logf("the new member has %d of the %d CPUs; the others and the clients have the rest", n, len(all))
	defer cluster.Confine(os.Getpid(), all)
	err := cluster.Confine(os.Getpid(), all[n:])
	for _, m := range j.Members {
		err = errors.Join(err, cluster.Confine(m.PID(), all[n:]))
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
	during, id, err := j.whileCatchingUp(ctx, j.closedLoop())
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
	during["throughput, relative to before and after"] = during[report.Ops] / ((before + after) / 2)
	j.record(j.server, "while it was filled", j.store.keys, during)
	return nil
}

func (j *joinRun) closedLoop() load.Load {
	return load.Load{Op: j.Client.PutAny(j.store.keys, valueBytes), Clients: joinClients}
}

// puts measures the load, and returns its puts per second.
func (j *joinRun) puts(ctx context.Context, what string, length time.Duration) (float64, error) {
	values, err := j.measureCompacting(ctx, j.Cluster, j.closedLoop(), length)
	if err != nil {
		return 0, err
	}
	j.record(j.server, what, j.store.keys, values)
	return values[report.Ops], nil
}

// whileCatchingUp starts the new member, and measures the load until it is a voter.
func (j *joinRun) whileCatchingUp(ctx context.Context, l load.Load) (values report.Figures, id uint64, err error) {
	j.empty, err = j.Add(ctx, cluster.Joiner{Name: "empty"})
	if err == nil && j.cores != nil {
		err = cluster.Confine(j.empty.PID(), j.cores)
	}
	if err != nil {
		return nil, 0, err
	}
	joined, cancel := context.WithTimeout(ctx, cluster.Timeout+time.Duration(j.store.keys)*time.Millisecond)
	defer cancel()
	failed := make(chan error, 1)
	go func() {
		var err error
		id, err = j.awaitVoter(joined)
		failed <- err
		cancel()
	}()
	start := time.Now()
	values, err = j.measureCompacting(joined, j.Cluster, l, 24*time.Hour)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		err = nil // the expected way for the load to end
	}
	if err := errors.Join(err, <-failed); err != nil {
		return nil, 0, err
	}
	values[report.Seconds] = time.Since(start).Seconds()
	values["CPU cores of the new member"] = cluster.ProcessCPU(j.empty.PID()).Seconds() / values[report.Seconds]
	return values, id, nil
}

// awaitVoter waits until the new member has caught up and is a voter, and returns its ID.
func (j *joinRun) awaitVoter(ctx context.Context) (id uint64, _ error) {
	isVoter := func(m *pb.Member) bool { return m.Name == j.empty.Name && !m.IsLearner }
	err := j.empty.Await(ctx, func(ctx context.Context) error {
		for ; ctx.Err() == nil; load.Sleep(ctx, 50*time.Millisecond) {
			response, _ := pb.NewClusterClient(j.Client.Conns[0]).MemberList(ctx, &pb.MemberListRequest{})
			i := slices.IndexFunc(response.GetMembers(), isVoter)
			if i >= 0 {
				id = response.Members[i].ID
				return nil
			}
		}
		return ctx.Err()
	})
	return id, err
}

// removeMember retries for a while, because a cluster rejects the removal of a member that was only just added.
func (j *joinRun) removeMember(ctx context.Context, id uint64) (err error) {
	for deadline := time.Now().Add(time.Minute); ; load.Sleep(ctx, 200*time.Millisecond) {
		_, err = pb.NewClusterClient(j.Client.Conns[0]).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}
