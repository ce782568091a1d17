package timeline

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
)

func seriesOf(t *testing.T, r *Report, metric string) []*float64 {
	t.Helper()
	var all map[string][]*float64
	if err := json.Unmarshal(r.Members[0].Series, &all); err != nil {
		t.Fatal(err)
	}
	return all[metric]
}

// TestCauseOfStall merges the histories of three members. n1 is the first leader.
func TestCauseOfStall(t *testing.T) {
	event := func(at int, kind Kind, member uint64, seconds int) Event {
		d := time.Duration(seconds) * time.Second
		return Event{At: midnight.Add(time.Duration(at) * time.Second), Kind: kind, Member: member, Term: 2,
			Duration: d, Peak: d}
	}
	for _, test := range []struct {
		name   string
		events [3][]Event
		want   string // the stalls
		count  int    // of the merged events, without the first election
	}{
		{"the leader's disk, not a shorter delay elsewhere", [3][]Event{
			{event(100, SlowFsync, 1, 9), event(100, SlowWrites, 1, 9)},
			{event(101, Pause, 2, 1), event(100, SlowWrites, 2, 9)},
		}, "Writes took up to 9.0 s: A WAL fsync on n1 took 9.0 s. It was the leader", 2},
		{"a paused leader, not the peers that it blames", [3][]Event{
			{event(100, Pause, 1, 8), event(108, PeerDown, 2, 0), event(108, Election, 2, 0)},
			{event(101, PeerDown, 1, 0), event(102, Election, 2, 0)},
			{event(101, PeerDown, 1, 0), event(102, Election, 2, 0)},
		}, "Writes were unavailable for 2.0 s: n1 did not run for 8.0 s (process or VM paused, or no CPU). " +
			"It was the leader", 3},
		{"a killed leader, not the election", [3][]Event{
			{event(92, Crash, 1, 0)}, {event(102, Election, 2, 2)}, {event(102, Election, 2, 2)},
		}, "Writes were unavailable for 2.0 s: n1 crashed or was killed, within 10 s of this time. " +
			"It was the leader", 2},
		{"two members down, for the time in which both were", [3][]Event{
			nil, {event(200, Start, 2, 100)}, {event(300, Start, 3, 140)},
		}, "Writes were unavailable for 40 s: There was no quorum without n2, n3", 2},
		{"an outage, not the writes that waited for its end", [3][]Event{
			{event(100, SlowWrites, 1, 3), event(130, Election, 1, 30), event(100, NoLeader, 1, 30)},
		}, "Writes were unavailable for 30 s: n1 won the election for term 2, after 30 s without a leader", 1},
		{"an isolated member, not the whole cluster", [3][]Event{
			{event(100, PeerDown, 2, 0), event(100, PeerDown, 3, 0), event(100, NoLeader, 1, 60)},
			{event(100, NoLeader, 2, 2), event(102, Election, 2, 2)},
		}, "Writes were unavailable on n1 for 60 s (on all members for 2.0 s): n1 had no quorum without n2, n3", 3},
		{"one follower down", [3][]Event{nil, {event(200, Start, 2, 100)}}, "", 1},
		{"a slow follower", [3][]Event{nil, {event(100, SlowFsync, 2, 9)}}, "", 1},
		{"no cause", [3][]Event{{event(50, SlowFsync, 1, 9), event(100, SlowWrites, 1, 2)}},
			"Writes took up to 2.0 s: ", 1},
	} {
		var sources []Source
		for i, events := range test.events {
			events = append([]Event{{At: midnight, Kind: FirstLeader, Member: 1, Term: 1}}, events...)
			sources = append(sources, Source{ID: uint64(i + 1), Name: fmt.Sprint("n", i+1), Voter: true,
				Local: Local{Events: events}})
		}
		now := midnight.Add(8 * time.Hour)
		r := Merge(sources, Request{}.Grid(now), now)
		var got []string
		for _, s := range r.Stalls {
			got = append(got, s.Text+": "+s.Cause)
		}
		if strings.Join(got, "\n") != test.want || len(r.Events) != 1+test.count {
			t.Errorf("%s: stalls %q, events:\n%s", test.name, got, eventTexts(r))
		}
	}
}

func TestObserver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMember(t, &memoryFile{})
		o := NewObserver(m.Recorder, func(id uint64) string { return fmt.Sprint("n", id) },
			func(term uint64) bool { return term == 3 })
		status := node.Status{Members: []node.Member{{ID: 1}, {ID: 2}}}
		observe := func(e node.Event) {
			time.Sleep(2 * time.Second)
			e.At = time.Now()
			o.Observe(e, status)
		}
		poll := func(alarms ...Alarm) {
			time.Sleep(PollInterval)
			o.Poll(status, alarms)
		}
		observe(node.Event{Kind: balsa.EventLeader, Leader: 1, Term: 1})
		poll(Alarm{2, "CORRUPT"}) // from before this start
		observe(node.Event{Kind: balsa.EventLeader, Term: 1})
		observe(node.Event{Kind: balsa.EventLeader, Leader: 2, Term: 2})
		observe(node.Event{Kind: balsa.EventLeader, Leader: 1, Term: 3})
		observe(node.Event{Kind: balsa.EventPeer, Peer: 2, Err: errors.New("secret")})
		status.Members = []node.Member{{ID: 1}, {ID: 3, Address: "host:1", Learner: true}}
		observe(node.Event{Kind: balsa.EventMembers})
		status.Members = []node.Member{{ID: 1}, {ID: 3}}
		observe(node.Event{Kind: balsa.EventMembers})
		poll(Alarm{1, "NOSPACE"})
		status.Corruptions++
		poll(Alarm{1, "NOSPACE"})
		status.Archive = node.ArchiveStatus{LastFull: time.Now(), UploadedBytes: 1}
		poll(Alarm{1, "NOSPACE"})
		status.Archive.Error = "secret"
		poll(Alarm{1, "NOSPACE"})

		got := strings.Split(eventTexts(m.report(Request{})), "\n")
		for _, want := range []string{
			"n1 started with version 1.2.3", "n1 is the leader in term 1", "n1 stepped down as the leader",
			"n2 won the election for term 2, after 2.0 s without a leader", "Leadership was transferred to n1 (term 3)",
			"n2 became unreachable", "n3 was added at host:1", "n2 was removed from the cluster",
			"n3 was promoted to a voter", "The NOSPACE alarm was raised for n1", "The CORRUPT alarm of n2 was cleared",
			"n1 found corrupt data", "n1 repaired its corrupt data", "n1 took a full backup",
			"Backups on n1 started failing",
		} {
			i := slices.Index(got, want)
			if i < 0 {
				t.Fatalf("%q is not among %q", want, got)
			}
			got = slices.Delete(got, i, i+1)
		}
		if len(got) > 0 {
			t.Errorf("unexpected: %q", got)
		}
	})
}

// TestOutageInProgress: n2 and n3 are gone for 20 seconds, and have not returned.
func TestOutageInProgress(t *testing.T) {
	const outage, cause = "Writes were unavailable on n1 for 20 s", ": n1 had no quorum without n2, n3"
	for _, test := range []struct {
		name         string
		leader       balsa.NodeID
		term         balsa.Term
		clients      bool
		stall, event string
	}{
		{"leader", 1, 2, false, outage + cause, "n1 stepped down as the leader, because it lost its quorum"},
		{"follower", 2, 2, false, outage + cause, "n1 lost contact with the leader"},
		{"clients", 2, 2, true, outage + ", and 10 requests failed" + cause, ""},
		{"restart", 0, 2, false, outage + cause, ""},
		{"bootstrap", 0, 0, false, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startMember(t, &memoryFile{})
			o := NewObserver(m.Recorder, func(uint64) string { return "" }, func(uint64) bool { return false })
			for _, e := range []node.Event{
				{Kind: balsa.EventResync, Leader: test.leader, Term: test.term},
				{Kind: balsa.EventPeer, Peer: 2, Err: io.EOF}, {Kind: balsa.EventPeer, Peer: 3, Err: io.EOF},
				{Kind: balsa.EventLeader, Term: test.term},
			} {
				time.Sleep(10 * time.Millisecond)
				e.At = time.Now()
				o.Observe(e, node.Status{})
			}
			for range 10 {
				if test.clients {
					m.mu.Lock()
					observe(&m.totals.Failed, 2*time.Second)
					m.mu.Unlock()
				}
				time.Sleep(PollInterval)
				o.Poll(node.Status{}, nil)
			}
			g := Request{}.Grid(time.Now())
			r := Merge([]Source{
				{ID: 1, Name: "n1", Voter: true, Local: m.Local(g)},
				{ID: 2, Name: "n2", Voter: true}, {ID: 3, Name: "n3", Voter: true},
			}, g, time.Now())
			got := ""
			for _, s := range r.Stalls {
				got += s.Text + ": " + s.Cause
			}
			if got != test.stall || !strings.Contains(eventTexts(r), test.event) {
				t.Errorf("%s: stalls %q, events:\n%s", test.name, got, eventTexts(r))
			}
		})
	}
}

// FuzzRequest: each request gets a grid that peers accept, and a report that can be encoded.
func FuzzRequest(f *testing.F) {
	for _, request := range []string{
		`{}`, `{"seconds":600,"points":360}`, `{"seconds":9223372036854775807,"points":1}`,
		`{"from":"2030-01-01T00:00:00Z"}`, `{"from":"0001-01-02T00:00:00Z","to":"1960-01-01T00:00:01Z"}`,
		`{"to":"0000-01-01T00:00:00Z"}`, `{"seconds":-1,"points":-1}`,
	} {
		f.Add(request)
	}
	recorder := &Recorder{tiers: exampleTiers()}
	f.Fuzz(func(t *testing.T, request string) {
		var r Request
		if json.Unmarshal([]byte(request), &r) != nil {
			return
		}
		g := r.Grid(midnight.Add(time.Hour))
		if !g.Valid() {
			t.Fatalf("%+v", g)
		}
		if _, err := json.Marshal(Merge([]Source{{Local: recorder.Local(g)}}, g, midnight)); err != nil {
			t.Error(err)
		}
	})
}
