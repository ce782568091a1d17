package alarms

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// fakeDisk is a disk of 512 MiB, of which 64 are the reserve.
type fakeDisk struct{ free atomic.Int64 }

const fakeReserve = 64 << 20

func (f *fakeDisk) measure(string) (platform.DiskSpace, error) {
	return platform.DiskSpace{Free: f.free.Load(), Total: 512 << 20}, nil
}

// inDiskTest runs test with a member whose disk has free space at first.
func inDiskTest(t *testing.T, test func(q *quotaTest, f *fakeDisk)) {
	t.Helper()
	f := &fakeDisk{}
	f.free.Store(512 << 20)
	prepare := func(m *Quota) {
		m.Disk = &platform.Disk{Dir: t.TempDir(), Measure: f.measure}
	}
	inQuotaTestOf(t, prepare, func(q *quotaTest) {
		q.setPeers(isShort, isDown) // so the quorum needs this member
		test(q, f)
	})
}

func (q *quotaTest) mustLog(n int, text string) {
	q.Helper()
	if got := strings.Count(q.logged.String(), text); got != n {
		q.Errorf("%q was logged %d times, want %d\n%s", text, got, n, q.logged)
	}
}

// TestDiskAlarm: a warning comes first, then the alarm. It is disarmed once there has been ample free space for a
// while. Deletes continue.
func TestDiskAlarm(t *testing.T) {
	put := kv.Command{Put: &kv.PutRequest{Key: []byte("b")}}
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.mustBe(time.Minute)
		q.mustLog(0, "disk space is low")
		f.free.Store(2 * fakeReserve)
		q.mustBe(time.Minute)
		q.mustLog(1, "disk space is low")
		if err := q.Check(q.Context(), put); err != nil {
			q.Errorf("after the warning: %v", err)
		}
		f.free.Store(fakeReserve - 1)
		q.mustBe(2*quotaCheckInterval, 1)
		q.mustLog(1, diskFullText)
		if err := q.Check(q.Context(), put); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("on a full disk: %v", err)
		}
		del := kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("b")}}
		if err := q.Check(q.Context(), del); err != nil {
			q.Errorf("a delete on a full disk: %v", err)
		}
		f.free.Store(fakeReserve + 1000) // within the hysteresis
		q.mustBe(time.Hour, 1)
		f.free.Store(2 * fakeReserve)
		q.mustBe(recoveredFor-quotaCheckInterval, 1)
		q.mustBe(3 * quotaCheckInterval)
		q.mustLog(1, "disk space is low")
	})
}

// TestDiskWithoutAlarm: while no alarm can be raised, a member whose disk is low on space rejects writes by itself.
func TestDiskWithoutAlarm(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.n.fails = errors.New("no log today")
		f.free.Store(0)
		q.mustBe(time.Minute)
		q.mustLog(6, diskFullNoAlarmText)
		if err := q.Check(q.Context(), kv.Command{Put: &kv.PutRequest{}}); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("on a full disk: %v", err)
		}
		if err := q.n.Err(); err != nil {
			q.Errorf("the member stopped although it could not raise its alarm: %v", err)
		}
	})
}

// TestPassLead: a leader whose disk is low on space transfers leadership to a voter that responds and has space.
func TestPassLead(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		f.free.Store(fakeReserve - 1)
		q.mustBe(time.Minute, 1)
		if to := q.n.transferredTo.Load(); to != 0 {
			q.Errorf("member %d leads, whose disk is full or which is silent", to)
		}
		q.setPeers(hasSpace, isDown)
		q.mustBe(transferRetryInterval+quotaCheckInterval, 1)
		if to := q.n.transferredTo.Load(); to != 2 {
			q.Errorf("member %d leads, want 2", to)
		}
		if !q.Health.LacksSpace.Load() {
			q.Error("a priority would bring leadership back")
		}
	})
}

// TestCompactWhenShort: the log is compacted early if disk space is low or the store has shrunk, and only if that frees
// a significant amount.
func TestCompactWhenShort(t *testing.T) {
	const worth = fakeReserve / 4
	for _, test := range []struct {
		free     int64
		written  uint64 // bytes written to the log since the last snapshot
		snapshot int64
		want     int64
	}{
		{512 << 20, 10 * worth, 0, 0},
		{512 << 20, 10 * worth, worth, 0},
		{512 << 20, 0, 2 * worth, 1},
		{2 * fakeReserve, 0, 0, 0},
		{2 * fakeReserve, worth - 1, 0, 0},
		{2 * fakeReserve, worth, 0, 1},
		{fakeReserve / 2, worth, 0, 1}, // also when there is an alarm
		{worth - 1, worth, 0, 0},       // there is no space for the flush
	} {
		inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
			q.fill(50)
			q.n.log(1000, 0)
			time.Sleep(2 * quotaCheckInterval)
			q.n.log(1000+test.written, test.snapshot)
			f.free.Store(test.free)
			time.Sleep(earlySnapshotInterval / 2)
			if got := q.n.compacted.Load(); got != test.want {
				q.Errorf("%+v: the log was compacted %d times", test, got)
			}
			time.Sleep(earlySnapshotInterval)
			if got := q.n.compacted.Load(); got != 2*test.want {
				q.Errorf("%+v: there was no snapshot, and %d attempts", test, got)
			}
		})
	}
}

// TestNoCompactionWhileDiskFills: its flush would fail, and stop the member before it has disarmed its alarm.
func TestNoCompactionWhileDiskFills(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.n.log(1000, 0)
		time.Sleep(2*quotaCheckInterval + quotaCheckInterval/2)
		q.n.log(1000+fakeReserve, 0)
		for _, free := range []int64{2 * fakeReserve, fakeReserve / 2} {
			f.free.Store(free)
			if time.Sleep(quotaCheckInterval); q.n.compacted.Load() > 0 {
				q.Fatalf("the log is compacted when the free space has just fallen to %d bytes", free)
			}
		}
		if time.Sleep(quotaCheckInterval); q.n.compacted.Load() != 1 {
			q.Error("the log is not compacted once the free space is steady")
		}
	})
}

// TestCompactionFreesAFullWALDisk: the snapshot that allows it goes to another disk.
func TestCompactionFreesAFullWALDisk(t *testing.T) {
	prepare := func(m *Quota) {
		m.Disk = &platform.Disk{Dir: t.TempDir(), Measure: func(dir string) (platform.DiskSpace, error) {
			if filepath.Base(dir) == datadir.WALDir {
				return platform.DiskSpace{Free: 1, Total: 512 << 20}, nil
			}
			return platform.DiskSpace{Free: 1 << 30, Total: 1 << 30}, nil
		}}
	}
	inQuotaTestOf(t, prepare, func(q *quotaTest) {
		q.setPeers(isShort, isDown)
		q.n.log(1000, 0)
		time.Sleep(3 * quotaCheckInterval)
		q.n.log(1000+fakeReserve, 0)
		if time.Sleep(3 * quotaCheckInterval); q.n.compacted.Load() != 1 {
			q.Errorf("the log was compacted %d times", q.n.compacted.Load())
		}
	})
}

// TestOfferLeavesNothingToGain: the size of the last full snapshot does not trigger small ones.
func TestOfferLeavesNothingToGain(t *testing.T) {
	f := &fakeDisk{}
	f.free.Store(512 << 20)
	prepare := func(m *Quota) {
		m.Disk = &platform.Disk{Dir: t.TempDir(), Measure: f.measure}
		m.Store = sizedStore{m.Store, fakeReserve}
	}
	inQuotaTestOf(t, prepare, func(q *quotaTest) {
		q.n.log(1000, fakeReserve)
		if time.Sleep(earlySnapshotInterval); q.n.compacted.Load() != 0 {
			q.Errorf("the log was compacted %d times", q.n.compacted.Load())
		}
	})
}

type sizedStore struct {
	part.Store
	size int64
}

func (s sizedStore) Size() int64 { return s.size }

// TestLeave: a member whose disk is full stops once the others have a quorum without it, and disarms its alarm. If the
// others are about to stop too, it keeps running.
func TestLeave(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.setPeers(hasSpace, isShort)
		f.free.Store(0)
		q.mustBe(time.Minute, 1)
		q.setPeers(hasSpace, hasSpace) // for less than fullFor
		q.mustBe(fullFor-quotaCheckInterval, 1)
		q.setPeers(hasSpace, isDown)
		q.mustBe(time.Minute, 1)
		if err := q.n.Err(); err != nil {
			q.Fatalf("the member has left, and the others needed it: %v", err)
		}
		q.setPeers(hasSpace, hasSpace)
		q.mustBe(fullFor-quotaCheckInterval, 1)
		q.mustBe(3 * quotaCheckInterval)
		if err := q.StopReason(); !errors.Is(err, platform.ErrDiskFull) {
			q.Errorf("the member has stopped with %v", err)
		}
		q.mustBe(time.Hour) // the alarm does not come back
		large := kv.Command{Put: &kv.PutRequest{Value: make([]byte, testQuota)}}
		if err := q.Check(q.Context(), large); err != rpctypes.ErrGRPCNoSpace {
			q.Errorf("after it has left: %v", err)
		}
	})
}
