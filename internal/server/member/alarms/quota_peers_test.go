package alarms

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// peerState is how another member responds.
type peerState string

const (
	hasSpace      peerState = "has space"
	isShort       peerState = "is short"
	hasSmallQuota peerState = "has a tenth of the quota"
	isDown        peerState = "is down"
	isFrozen      peerState = "is connected, and does not respond"
	isReleased    peerState = "runs 0.8.0"
	isSlow        peerState = "has space, and responds after a second"
	isUnknown     peerState = "is connected, and has no address"
	isLearner     peerState = "is a learner with space"
)

// fakePeers serves each call with the real service of a member in the given state.
type fakePeers struct {
	part.Peers
	states sync.Map
}

func (p *fakePeers) Conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	state, _ := p.states.LoadOrStore(to, hasSpace)
	if state == isUnknown {
		return nil, errors.New("no address")
	}
	return fakeConn{state: state.(peerState)}, nil
}

type fakeConn struct {
	grpc.ClientConnInterface
	state peerState
}

func (c fakeConn) Invoke(ctx context.Context, _ string, _, out any, _ ...grpc.CallOption) error {
	f, quota := &fakeDisk{}, int64(testQuota)
	f.free.Store(512 << 20)
	switch c.state {
	case isFrozen:
		<-ctx.Done()
		return ctx.Err()
	case isReleased:
		return status.Error(codes.Unimplemented, "unknown service")
	case isSlow:
		if !wakeup.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	case isShort:
		f.free.Store(fakeReserve - 1)
	case hasSmallQuota:
		quota /= 10
	}
	peer := NewQuota(nodetest.Given{
		Settings: &settings.Settings{QuotaBackendBytes: quota},
		Disk:     &platform.Disk{Measure: f.measure},
	}.Base(), nil)
	response, err := peer.PeerService().Methods[0].Handler(nil, ctx, func(any) error { return nil }, nil)
	if err == nil {
		out.(*grpcjson.Response).Data = response.(*grpcjson.Response).Data
	}
	return err
}

// setPeers sets the members 2, 3 and so on.
func (q *quotaTest) setPeers(states ...peerState) {
	st := q.n.Status()
	st.Members, st.Peers = st.Members[:1:1], nil
	var connected []balsa.NodeID
	for i, state := range states {
		id := balsa.NodeID(i + 2)
		q.Peers.(*fakePeers).states.Store(id, state)
		st.Members = append(st.Members, node.Member{ID: id, Learner: state == isLearner})
		st.Peers = append(st.Peers, node.PeerStatus{ID: id, Active: state != isDown})
		if state != isDown {
			connected = append(connected, id)
		}
	}
	q.n.status.Store(&st)
	q.n.connect(connected...)
}

func (q *quotaTest) put() error {
	return q.Check(q.Context(), kv.Command{Put: &kv.PutRequest{Key: []byte("b")}})
}

// TestAlarmOnlyIfNeeded: a voter that is short of space stops writes if, and only if, the others are no quorum with
// space. It suspends itself only in the opposite case, and only once its disk is full.
func TestAlarmOnlyIfNeeded(t *testing.T) {
	for _, test := range []struct {
		peers    []peerState
		isNeeded bool
	}{
		{nil, true},
		{[]peerState{hasSpace}, true},
		{[]peerState{hasSpace, hasSpace}, false},
		{[]peerState{hasSpace, isReleased}, false},
		{[]peerState{hasSpace, isShort}, true},
		{[]peerState{hasSpace, isDown}, true},
		{[]peerState{hasSpace, isFrozen}, true},
		{[]peerState{hasSpace, isLearner}, true},
		{[]peerState{hasSpace, isUnknown}, true},
		{[]peerState{hasSpace, isSlow}, false},
		{[]peerState{isLearner, hasSpace, hasSpace}, false},
		{[]peerState{hasSpace, hasSpace, isShort}, true},
		{[]peerState{hasSpace, hasSpace, hasSpace, isShort}, false},
		{[]peerState{isFrozen, hasSpace, hasSpace, hasSpace}, false},
		{[]peerState{hasSpace, hasSpace, isShort, isDown}, true},
	} {
		inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
			q.Log(test.peers)
			var alarms []uint64
			var rejection error
			if test.isNeeded {
				alarms, rejection = []uint64{1}, rpctypes.ErrGRPCNoSpace
			}
			q.setPeers(test.peers...)
			f.free.Store(fakeReserve / 2)
			q.mustBe(time.Minute, alarms...)
			if err := q.put(); err != rejection || q.n.Err() != nil {
				q.Errorf("a put returns %v, and the member's error is %v", err, q.n.Err())
			}
			f.free.Store(0)
			q.mustBe(time.Minute, alarms...)
			if err := q.StopReason(); errors.Is(err, platform.ErrDiskFull) == test.isNeeded {
				q.Errorf("with a full disk, the member's error is %v", err)
			}
		})
	}
}

// TestAlarmFollowsThePeers: the alarm comes and goes with the quorum's need, while the member's own disk stays short.
func TestAlarmFollowsThePeers(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.setPeers(hasSpace, hasSpace)
		q.setAlarm(1, false, true) // from before a restart
		f.free.Store(fakeReserve / 2)
		q.mustBe(recoveredFor + 2*quotaCheckInterval)
		q.mustLog(1, diskSpareText)
		if to := q.n.transferredTo.Load(); to == 0 {
			q.Error("the member still leads")
		}
		q.setPeers(hasSpace, isShort)
		q.mustBe(2*quotaCheckInterval, 1)
		q.setPeers(hasSpace, hasSpace)
		q.mustBe(recoveredFor + 2*quotaCheckInterval)

		q.setPeers(hasSpace, isDown) // it may be restarting
		q.mustBe(testTimeout - quotaCheckInterval)
		q.mustBe(3*quotaCheckInterval, 1)
		q.setPeers(hasSpace, hasSpace)
		q.mustBe(recoveredFor + 2*quotaCheckInterval)
		q.setPeers(hasSpace, isDown)
		q.mustBe(time.Second)
		f.free.Add(-fakeReserve/8 - 1) // writes use up the reserve meanwhile
		q.mustBe(2*quotaCheckInterval, 1)

		q.setPeers(hasSpace, isReleased)
		q.setAlarm(3, false, true)
		q.mustBe(time.Minute, 1, 3)
	})
}

// TestFrozenVoterCostsNoReserve: the alarm does not wait for the timeout of a query while writes fill the disk.
func TestFrozenVoterCostsNoReserve(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.setPeers(hasSpace, hasSpace)
		f.free.Store(fakeReserve / 2)
		q.mustBe(time.Minute)
		q.setPeers(hasSpace, isFrozen)
		q.mustBe(quotaCheckInterval)
		f.free.Add(-fakeReserve/8 - 1)
		q.mustBe(2*quotaCheckInterval, 1)
	})
}

// TestDistantVoterIsAwaited: another program fills the disk faster than healthy voters respond.
func TestDistantVoterIsAwaited(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.n.rtt.Store(int64(300 * time.Millisecond))
		q.setPeers(isSlow, isSlow)
		f.free.Store(fakeReserve - 1)
		for range 5 {
			q.mustBe(2 * quotaCheckInterval)
			f.free.Add(-fakeReserve/8 - 1)
		}
		q.mustBe(time.Minute)
		q.mustLog(0, diskFullText)
	})
}

// TestQuotaOfAnUnneededVoter: the quota's alarm does not depend on the other members.
func TestQuotaOfAnUnneededVoter(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.setPeers(hasSpace, hasSpace)
		f.free.Store(fakeReserve / 2)
		q.fill(101)
		q.mustBe(2*quotaCheckInterval, 1)
		q.mustBe(time.Minute, 1)
		q.mustLog(0, diskFullText)
	})
}

// TestAlarmOfAStoppedMember: it ends within seconds, unless that member's quota may have raised it.
func TestAlarmOfAStoppedMember(t *testing.T) {
	for state, delay := range map[peerState]time.Duration{
		isShort: recoveredFor, isReleased: recoveredFor, hasSmallQuota: unreachableTimeout,
	} {
		inQuotaTest(t, func(q *quotaTest) {
			q.fill(50)
			q.setPeers(hasSpace, state)
			q.setAlarm(3, false, true)
			q.mustBe(time.Minute, 3)
			q.setPeers(hasSpace, isDown)
			q.mustBe(delay-quotaCheckInterval, 3)
			q.mustBe(3 * quotaCheckInterval)
		})
	}
}

// TestWhenSilentVotersAreAwaited: only while they could complete a quorum, and the member's disk is not full.
func TestWhenSilentVotersAreAwaited(t *testing.T) {
	for _, test := range []struct {
		peers []peerState
		free  int64
		waits bool
	}{
		{[]peerState{hasSpace, hasSpace, isShort, isDown}, fakeReserve / 2, true},
		{[]peerState{hasSpace, isShort, isShort, isDown}, fakeReserve / 2, false},
		{[]peerState{hasSpace, isDown}, 0, false},
	} {
		inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
			q.Log(test)
			q.setPeers(test.peers...)
			if f.free.Store(test.free); test.waits {
				q.mustBe(testTimeout - quotaCheckInterval)
			}
			q.mustBe(3*quotaCheckInterval, 1)
		})
	}
}

// TestSurveyEndsWithAQuorum: a frozen voter must not delay the next measurement of the disk.
func TestSurveyEndsWithAQuorum(t *testing.T) {
	inDiskTest(t, func(q *quotaTest, f *fakeDisk) {
		q.setPeers(isFrozen, hasSpace, hasSpace, hasSpace)
		since := time.Now()
		s := (&monitor{Quota: q.Quota}).surveyVoters(q.Context(), f.free.Load())
		if !s.hasQuorum() || time.Since(since) > 0 {
			q.Errorf("got %+v after %v", s, time.Since(since))
		}
	})
}
