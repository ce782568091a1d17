package newhistory

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// alone is the part of a Node that a sole leader in term 3 needs.
type alone struct{ part.Node }

func (alone) Read(context.Context, balsa.ReadConsistency) (balsa.Index, error) { return 0, nil }
func (alone) Connections() []node.Connection                                   { return nil }
func (alone) Err() error                                                       { return nil }

func (alone) Status() node.Status {
	return node.Status{
		ID: 1, Cluster: 8, Leader: 1, Term: 3, Members: []node.Member{{ID: 1}},
	}
}

// restarted returns the Starter of a new process.
func restarted(t *testing.T, files vfs.FS, n part.Node, store part.Store, isResuming bool) *Starter {
	log := slog.New(slog.DiscardHandler)
	state, err := datadir.Inspect(files, "member")
	if err != nil {
		t.Fatal(err)
	}
	found := Prepare(files, state, isResuming, log)
	return New(nodetest.Given{
		Logger: log, FS: files, Node: n, Store: store, MemberDir: "member",
	}.Base(), found, nil)
}

// TestEvidenceOutlastsACrash: the next process knows of no revert, and cannot reach the archive.
func TestEvidenceOutlastsACrash(t *testing.T) {
	for _, isResuming := range []bool{true, false} {
		files, failure := memfs.New(), errors.New("killed")
		id := datadir.Manifest{Identity: datadir.Identity{ClusterID: 8, Member: 1, Incarnation: 1}}
		id.PreviousIDs = []uint64{7} // Write needs one
		if err := errors.Join(files.MkdirAll("member"), id.Write(files, "member")); err != nil {
			t.Fatal(err)
		}
		m := &fixedMember{revision: 5, raftErr: failure}
		s := restarted(t, files, m, m, isResuming)
		if !isResuming {
			if err := s.OnLoss(t.Context(), archive.Point{Index: 9, Revision: 7}); !errors.Is(err, failure) {
				t.Fatal(err)
			}
		}
		for _, want := range []int{1, 0} {
			m := &fixedMember{revision: 5}
			s := restarted(t, files, m, m, false)
			if wasOpen := s.IsOpen(); s.Start(t.Context()) != nil || len(m.proposed) != want || wasOpen && want > 0 {
				t.Errorf("resuming: %t: it was open: %t, and has proposed %+v", isResuming, wasOpen, m.proposed)
			}
		}
	}
}

// trio is member 1 of three. Member 3 is down, and member 2 responds with peer or, if nil, as an earlier release.
type trio struct {
	fixedMember
	part.Peers
	leader balsa.NodeID
	peer   func() report
}

func (m *trio) Status() node.Status {
	return node.Status{
		ID: 1, Cluster: 8, Leader: m.leader, Term: 3, Members: []node.Member{{ID: 1}, {ID: 2}, {ID: 3}},
	}
}

func (*trio) Connections() []node.Connection { return []node.Connection{{ID: 2, Connected: true}} }

func (*trio) Timeout(_ balsa.NodeID, least time.Duration) time.Duration { return least }

func (m *trio) Conn(balsa.NodeID) (grpc.ClientConnInterface, error) { return trioConn{m: m}, nil }

type trioConn struct {
	grpc.ClientConnInterface
	m *trio
}

func (c trioConn) Invoke(_ context.Context, _ string, _, out any, _ ...grpc.CallOption) error {
	if c.m.peer == nil {
		return status.Error(codes.Unimplemented, "unknown service")
	}
	response, err := grpcjson.Encode(c.m.peer())
	out.(*grpcjson.Response).Data = response.Data
	return err
}

func (m *trio) starter(found Directory) *Starter {
	return New(nodetest.Given{FS: memfs.New(), Node: m, Store: m, Peers: m}.Base(), found, nil)
}

// TestCheck measures simulated time. Only a copy makes a check wait for the silent member.
func TestCheck(t *testing.T) {
	original, copied := Directory{HasRun: true}, Directory{HasRun: true, Provenance: datadir.IsCopy}
	says := func(r report) func() report { return func() report { return r } }
	isCopy := says(report{Evidence: Evidence{IsCopy: true}})
	for name, test := range map[string]struct {
		found    Directory
		leader   balsa.NodeID
		peer     func() report
		proposes bool
		takes    time.Duration
	}{
		"a leader restarts":               {found: original, leader: 1, peer: says(report{})},
		"a follower restarts":             {found: original, leader: 2, peer: says(report{})},
		"beside an earlier release":       {found: original, leader: 1},
		"behind an earlier release":       {found: original, leader: 2},
		"a copy behind an earlier one":    {found: copied, leader: 2, takes: askTimeout},
		"a leader beside one copy":        {found: original, leader: 1, peer: isCopy, takes: askTimeout},
		"two copies, and this one leads":  {found: copied, leader: 1, peer: isCopy, proposes: true},
		"two copies, and the third leads": {found: copied, leader: 3, peer: isCopy, proposes: true},
		"a peer has the verdict": {
			found: original, leader: 1, peer: says(report{Evidence: Evidence{DueIn: 2}}), proposes: true,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, since := &trio{leader: test.leader, peer: test.peer}, time.Now()
			s := m.starter(test.found)
			wasOpen, err := s.IsOpen(), s.Start(t.Context())
			took := time.Since(since)
			if wasOpen || err != nil || !s.IsOpen() || took != test.takes || len(m.proposed) > 0 != test.proposes {
				t.Errorf("%s: open before: %t; after %v: %v, %+v", name, wasOpen, took, err, m.proposed)
			}
			for _, r := range m.proposed {
				if r != (kv.NewHistoryRequest{Cluster: 8 + 3, Revision: r.Revision, EndLeases: true}) {
					t.Errorf("%s: %+v", name, r)
				}
			}
		})
	}
}

func TestFollowerWaitsForTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Minute)
		m := &trio{leader: 2, peer: func() report { return report{IsChecking: time.Now().Before(end)} }}
		if err := m.starter(Directory{HasRun: true}).Start(t.Context()); err != nil || time.Now().Before(end) {
			t.Errorf("%v before the leader: %v", time.Until(end), err)
		}
	})
}

// TestRunningMemberChecksAgain, but only if it has no leader. Its local state stays readable.
func TestRunningMemberChecksAgain(t *testing.T) {
	for _, leader := range []balsa.NodeID{0, 2} {
		for request, isCopy := range map[string]bool{`{"isCopy":true}`: true, `{"isChecking":true}`: false} {
			s := (&trio{leader: leader}).starter(Directory{})
			decode := func(in any) error { return in.(*grpcjson.Request).UnmarshalJSON([]byte(request)) }
			_, err := s.PeerService().Methods[0].Handler(nil, t.Context(), decode, nil)
			if err != nil || s.IsOpen() == (isCopy && leader == 0) || s.IsStarting() {
				t.Errorf("leader %d, %s: open: %t, starting: %t, %v", leader, request, s.IsOpen(), s.IsStarting(), err)
			}
		}
	}
}
