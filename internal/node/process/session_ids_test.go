package process

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestSessionSurvey: member 1 evaluates the replies of members 2 and 3.
func TestSessionSurvey(t *testing.T) {
	const cluster = 9
	members := []raft.Member{{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 2}, {ID: 3, Incarnation: 3}}
	reply := func(id raft.NodeID, byAll bool, listed []raft.Member) survey.Reply {
		d := lineage.Record{Cluster: cluster, Member: id}.WithMembers(raft.Configuration{Members: listed}).Description()
		d.Release, d.RandomSessionIDs = "0.9", byAll
		return survey.Reply{Description: d}
	}
	two, twoKnows, three := reply(2, false, members), reply(2, true, members), reply(3, false, members)
	silent := survey.Reply{Err: io.EOF}
	old, empty := three, three
	old.Release, old.Index, empty.Release = "", 7, ""
	oldStranger, stranger := old, reply(3, true, members)
	oldStranger.Cluster, stranger.Cluster = 8, 8
	configured := two
	configured.Index = 7
	for _, test := range []struct {
		name                    string
		two, three              survey.Reply
		neverStarted, isCurrent bool // neverStarted is about member 3
		confirms, revokes       bool
	}{
		{name: "all support them", two: two, three: three, confirms: true},
		{name: "one is old", two: two, three: old, revokes: true},
		{name: "one has been rolled back", two: twoKnows, three: old, revokes: true},
		{name: "one is down", two: two, three: silent, isCurrent: true},
		{name: "the first is down", two: silent, three: three, isCurrent: true},
		{name: "one is down, and has confirmed it to another", two: twoKnows, three: silent, confirms: true},
		{name: "one has never started", two: two, three: silent, neverStarted: true, isCurrent: true, confirms: true},
		{name: "one may have started since", two: two, three: silent, neverStarted: true},
		{name: "one has just started", two: two, three: empty, neverStarted: true, isCurrent: true},
		{name: "one waits for its replacement", two: two, three: empty},
		{name: "an old member of another cluster responds", two: two, three: oldStranger},
		{name: "a new member of another cluster responds", two: two, three: stranger},
		{name: "another member responds", two: two, three: two},
		{name: "another member responds, with a log", two: two, three: configured},
		{name: "one has never started, and another member responds", two: three, three: silent, neverStarted: true,
			isCurrent: true},
		{name: "one has another list", two: reply(2, false, append(members[:2:2], raft.Member{ID: 4})), three: three},
	} {
		s := sessionSurvey{
			cluster: cluster, self: 1, members: append(members[:2:2], members[2]), isCurrent: test.isCurrent,
			replies: []survey.Reply{{}, test.two, test.three},
		}
		if test.neverStarted {
			s.members[2].Incarnation = 0
		}
		confirms, revokes := s.allowsRandomIDs(false), !s.allowsRandomIDs(true)
		if confirms != test.confirms || revokes != test.revokes {
			t.Errorf("%s: confirms %t, revokes %t", test.name, confirms, revokes)
		}
	}
	if (sessionSurvey{self: 1}).allowsRandomIDs(false) {
		t.Error("a member without a configuration allows random IDs")
	}
}

// TestAwaitedCheck: member 2 drops all packets, and no member has ever started.
func TestAwaitedCheck(t *testing.T) {
	for _, stops := range []bool{false, true} {
		withRecovered(t, fmt.Sprint(stops), func(t *testing.T, p *Process, network *memnet.Network) {
			network.Host("b") // or the dial would fail at once, for an unknown name
			network.BothWays("a", "b", memnet.Link{Down: true})
			running, stop := context.WithCancel(t.Context())
			defer stop()
			p.Ctx, p.stage = running, stagefs.New(memfs.New())
			p.sessionIDs.init(false)
			go p.WatchSessionSupport()
			short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			if err := p.AwaitSessionSupportCheck(short); err != context.DeadlineExceeded {
				t.Errorf("during the check: %v", err)
			}
			var want error
			if stops {
				want = host.ErrClosed
				stop()
				synctest.Wait()
			}
			for range 20 { // a select may choose any case that is ready
				if err := p.AwaitSessionSupportCheck(t.Context()); err != want || p.AllowsRandomSessionIDs() == stops {
					t.Fatalf("got %v; random IDs are allowed: %t", err, p.AllowsRandomSessionIDs())
				}
			}
		})
	}
}
