package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	largeFillClients = 64
	// Transactions are small, because etcd keeps thousands of log entries in memory.
	fillTxnObjects, historyTxnLeases = 4, 100
	// removedShare is how much of its history a compaction has removed when it counts as finished. Writes in flight
	// keep the measurement from being exact.
	removedShare = 0.98
)

// historyMark is the state of the store at one revision.
type historyMark struct {
	revision        int64
	size            float64 // as the member reports it
	versions, bytes float64 // that this round has written
}

func (l *largeLoad) mark(ctx context.Context) (m historyMark, _ error) {
	// Without a linearizable read, a follower's size could lack acknowledged writes.
	if err := l.running.Client.Ready(ctx, 0); err != nil {
		return m, err
	}
	response, err := cluster.Retry(ctx, func() (*pb.StatusResponse, error) { return l.running.Client.Status(ctx, 0) })
	if err != nil {
		return m, fmt.Errorf("get the status: %w", err)
	}
	m.revision, m.size = response.Header.Revision, float64(response.DbSizeInUse)
	m.versions, m.bytes = l.written()
	return m, nil
}

func (l *largeLoad) written() (versions, bytes float64) {
	for _, s := range l.resources() {
		n := float64(s.Versions.Load())
		versions, bytes = versions+n, bytes+n*float64(len(s.Key(0))+s.Size(0))
	}
	return versions, bytes
}

// addMark ends an interval. It counts the writes first: a compaction would wait forever for those after the revision.
func (l *largeLoad) addMark(ctx context.Context) error {
	versions, bytes := l.written()
	m, err := l.mark(ctx)
	m.versions, m.bytes = versions, bytes
	l.marks = append(l.marks, m)
	return err
}

// prepareWrite updates objects before the measurement.
func (l *largeLoad) prepareWrite(ctx context.Context, s *resource, objects ...int) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	slices.Sort(objects)
	_, err := s.Update(ctx, slices.Compact(objects)...)
	return err
}

func (l *largeLoad) createObjects(ctx context.Context) error {
	for _, s := range l.resources() {
		var missing []int
		order := cluster.Scattered(uint64(s.Len()))
		for i := range s.Len() {
			object := int(order(uint64(i)))
			if !s.Exists(object) {
				missing = append(missing, object)
			}
		}
		txns := slices.Collect(slices.Chunk(missing, fillTxnObjects))
		if err := load.ForEach(len(txns), largeFillClients, func(i int) error {
			return l.prepareWrite(ctx, s, txns[i]...)
		}); err != nil {
			return err
		}
	}
	return nil
}

// writeHistory replaces the history of earlier rounds with that of two intervals, which a cluster has when it compacts.
func (l *largeLoad) writeHistory(ctx context.Context) error {
	// Without a new revision, the compaction would be rejected, and would not wait for an interrupted one.
	if err := l.prepareWrite(ctx, l.leases, 0); err != nil {
		return err
	}
	now, err := l.mark(ctx)
	if err != nil {
		return err
	}
	if err := l.requestCompaction(ctx, now.revision, true); err != nil {
		return err
	}
	for err = l.addMark(ctx); err == nil && len(l.marks) < 3; {
		err = cmp.Or(l.writeInterval(ctx), l.addMark(ctx))
	}
	if err != nil {
		return err
	}
	first, last := l.marks[0], l.marks[2]
	l.liveSize = first.size
	l.versionOverhead = (last.size - first.size - (last.bytes - first.bytes)) / (last.versions - first.versions)
	return nil
}

func (l *largeLoad) renewLeases(ctx context.Context) error {
	return load.ForEach(l.nodes, largeFillClients, func(int) error {
		return l.prepareWrite(ctx, l.leases, l.leases.next())
	})
}

// writeInterval writes as many versions as the steady load does in an interval, with pods and leases interleaved.
func (l *largeLoad) writeInterval(ctx context.Context) error {
	pods, leases := int(l.pods.rate*l.interval.Seconds()), int(l.leases.rate*l.interval.Seconds())
	perTxn := min(historyTxnLeases, l.nodes, leases)
	txns := leases / perTxn
	return load.ForEach(pods, largeFillClients, func(i int) error {
		for range (i+1)*txns/pods - i*txns/pods {
			objects := make([]int, perTxn)
			for k := range objects {
				objects[k] = l.leases.next()
			}
			if err := l.prepareWrite(ctx, l.leases, objects...); err != nil {
				return err
			}
		}
		return l.prepareWrite(ctx, l.pods, l.pods.next())
	})
}

// compact compacts the oldest interval, and returns when the first member has removed its versions.
//
// Kubernetes does not set Physical. In etcd that only delays the response. Balsa would also remove the versions faster,
// so its progress is derived from its size, which drops with each removed version.
func (l *largeLoad) compact(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, l.timeout, errSlowCompaction)
	defer cancel()
	err := l.addMark(ctx)
	from, to := l.marks[0], l.marks[1]
	l.marks = l.marks[1:]
	if err == nil {
		err = l.requestCompaction(ctx, to.revision, l.server.IsEtcd)
	}
	for removed := 0.0; err == nil && !l.server.IsEtcd && removed < removedShare*l.growth(from, to); {
		load.Sleep(ctx, largePollInterval)
		var now historyMark
		now, err = l.mark(ctx)
		removed = l.liveSize + l.growth(from, now) - now.size
	}
	return cmp.Or(context.Cause(ctx), err)
}

func (l *largeLoad) requestCompaction(ctx context.Context, revision int64, physical bool) error {
	_, err := cluster.Retry(ctx, func() (*pb.CompactionResponse, error) {
		return l.running.Client.At(0).KV().Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: physical})
	})
	switch {
	case status.Code(err) != codes.OutOfRange:
		return err
	case physical:
		return fmt.Errorf("%w: the member applied it after the request had failed, so its end is unknown",
			errSlowCompaction)
	}
	return nil // an earlier attempt was applied
}

// growth returns what the writes between two marks have added to the size. Each has made as much obsolete.
func (l *largeLoad) growth(from, to historyMark) float64 {
	return to.bytes - from.bytes + (to.versions-from.versions)*l.versionOverhead
}
