package server

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// fakeDisk is a disk of 512 MiB, of which 64 are the reserve.
type fakeDisk struct{ free atomic.Int64 }

const fakeReserve = 64 << 20

func (f *fakeDisk) measure(string) (resources.DiskSpace, error) {
	return resources.DiskSpace{Free: f.free.Load(), Total: 512 << 20}, nil
}

// inDiskTest runs test with a member whose disk has room at first.
func inDiskTest(t *testing.T, test func(q *quotaTest, f *fakeDisk)) {
	t.Helper()
	f := &fakeDisk{}
	f.free.Store(512 << 20)
	prepare := func(m *member.Member) {
		m.Quota.Disk = &resources.Disk{Dir: t.TempDir(), Measure: f.measure, NextSnapshotBytes: m.Store.Size}
	}
	inQuotaTestOf(t, prepare, func(q *quotaTest) { test(q, f) })
}

// TestLeave: a member whose disk is full leaves once the others are a majority without it, and then has no alarm. If
// the others are about to leave, too, it stays.
func TestLeave(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.n.connect(2, 3)
		f.free.Store(fakeReserve / 2)
		q.mustBe(time.Minute, 1) // short, and not full
		q.ask(3, false, true)
		f.free.Store(0)
		q.mustBe(time.Minute, 1, 3)
		q.ask(3, true, true)
		q.n.connect(2)
		q.mustBe(time.Minute, 1)
		if err := q.n.Err(); err != nil {
			q.Fatalf("the member has left, and the others needed it: %v", err)
		}
		q.n.connect(2, 3)
		q.mustBe(member.FullFor-member.QuotaEvery, 1)
		q.mustBe(3 * member.QuotaEvery)
		s := &Server{member: q.Member}
		if err := s.Err(); !errors.Is(err, ErrDiskFull) || !IsDiskFull(err) {
			q.Errorf("the member has stopped with %v", err)
		}
		q.mustBe(time.Hour) // the alarm does not come back
		if err := q.CheckQuota(q.Context(), kv.Command{Put: &kv.PutRequest{}}); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("after it has left: %v", err)
		}
	})
}
