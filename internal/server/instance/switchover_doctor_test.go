package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
)

func (s *testServer) diagnose(t *testing.T) diagnosis.Diagnosis {
	survey := surveyor.Surveyor(s.member)(t.Context(), diagnosis.ReportTimeout)
	return diagnosis.Diagnose(survey, diagnosis.Options{})
}

// TestSwitchoverWaitsForReports: members that serve, but report late, delay a switchover for as long as its client
// waits.
func TestSwitchoverWaitsForReports(t *testing.T) {
	for name, test := range map[string]struct {
		isLeader bool
		delay    time.Duration
		isLate   bool
	}{
		"a slow new voter":       {false, 4 * time.Second, false},
		"a slow leader":          {true, 4 * time.Second, false},
		"a far slower new voter": {false, 20 * time.Second, true},
		"a far slower leader":    {true, 20 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				main, standby := twoSites(t)
				slow := standby[0]
				if test.isLeader {
					slow = main[0]
				}
				slow.node.delay.Store(int64(test.delay))
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				ctx = metadata.AppendToOutgoingContext(ctx, etcdapi.MetadataVoters, standby.ids())
				_, err := pb.NewClusterClient(main[1].conn).MemberUpdate(ctx, &pb.MemberUpdateRequest{})
				slow.node.delay.Store(0)
				time.Sleep(test.delay)
				if test.isLate {
					expectText(t, fmt.Sprint(err), slow.config.Name+" did not respond in time")
					main, standby = standby, main
				} else if err != nil {
					t.Fatal(err)
				}
				expectRoles(t, standby, main)
			})
		})
	}
}

func TestRequestedElections(t *testing.T) { simulate(t, testRequestedElections) }

func testRequestedElections(t *testing.T) {
	main, standby := twoSites(t)
	expectRequested := func(at *testServer, want bool) {
		t.Helper()
		time.Sleep(time.Second)
		if term := at.node.Status().Term; at.Membership.Requested.Has(term) != want {
			t.Fatalf("term %d is requested: %v", term, !want)
		}
	}
	expectRequested(main[0], false)
	caller{t, main[0].conn}.mustCall("MoveLeader", fmt.Sprint("targetID: ", main[1].config.ID))
	expectRequested(main[0], true)
	expectText(t, main[2].setVoters(t, standby), "header")
	expectRequested(main[2], true)
}

func TestPromotedReplicaIsNoted(t *testing.T) { simulate(t, testPromotedReplicaIsNoted) }

func testPromotedReplicaIsNoted(t *testing.T) {
	voter := startInitialMember(t, nil)
	standby := voter.joinReplica(t)
	isNoted := func() bool {
		time.Sleep(5 * time.Second)
		return strings.Contains(fmt.Sprint(voter.diagnose(t).Notes), "as after a promotion")
	}
	if isNoted() {
		t.Error("a replica is noted")
	}
	caller{t, voter.conn}.mustCall("MemberPromote", fmt.Sprint("ID: ", standby.config.ID))
	if !isNoted() {
		t.Error("the promotion is not noted")
	}
	expectText(t, voter.setVoters(t, site{standby}), "header")
	if isNoted() {
		t.Error("a switchover is noted")
	}
}
