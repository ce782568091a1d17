package host

import (
	"cmp"
	"errors"
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

var firstKey = session.Key{Session: firstCommand.Session, Serial: 1, Index: 3}

// recordOf returns the record of a response at an index.
func recordOf(i raft.Index, response string) []byte {
	return append([]byte{byte(i), 1, byte(len(response))}, response...)
}

// lookingUp returns n1, and its retry of firstCommand. n2 has declined the lookup, and n3 is down.
func lookingUp(t *testing.T) (*member, *Proposal) {
	c := clusterWithResult(t, 3)
	c.member(3).kill()
	c.crashAndStart(1, 2)
	m := c.elect(1)
	p := m.try(firstCommand, "a")
	c.settle()
	return m, p
}

// TestWhichReplyEndsALookup: any other would give the client another command's result, or lose its own too early.
func TestWhichReplyEndsALookup(t *testing.T) {
	key := firstKey
	for name, test := range map[string]struct {
		from     raft.NodeID
		key      session.Key
		declines bool
		want     string
	}{
		"a member's":   {from: 3, key: key, want: "applied at 3: sent"},
		"a stranger's": {from: 9, key: key, want: "waits"},
		"for another session": {
			from: 3, key: session.Key{Session: key.Session + 1, Serial: 1, Index: 3}, want: "waits",
		},
		"for another serial": {from: 3, key: session.Key{Session: key.Session, Serial: 2, Index: 3}, want: "waits"},
		"for another entry":  {from: 3, key: session.Key{Session: key.Session, Serial: 1, Index: 4}, want: "waits"},
		"the last declines":  {from: 3, key: key, declines: true, want: lostResult},
		"one declines twice": {from: 2, key: key, declines: true, want: "waits"},
		"it declines another": {
			from: 3, key: session.Key{Session: key.Session, Serial: 2, Index: 3}, declines: true, want: "waits",
		},
	} {
		m, p := lookingUp(t)
		reply := session.Message{Key: test.key, IsReply: true}
		if !test.declines {
			reply.Response, _ = session.DecodeRecord(recordOf(test.key.Index, "sent"))
		}
		m.receive(test.from, raft.Digests{Group: testGroup, Report: reply.Encode()})
		m.c.settle()
		expect(t, name, m.reply(p), test.want)
	}
}

// TestRecoveredResultIsSaved: the member that has sent it may be gone at the next start.
func TestRecoveredResultIsSaved(t *testing.T) {
	c := clusterWithResult(t, 3)
	c.crashAndStart(1)
	c.pass(100)
	m := c.member(1)
	m.stopCleanly()
	c.crashAndStart(2, 3)
	m.start()
	c.pass(100)
	expect(t, "the retry", m.run(firstCommand, "a"), firstResult)
}

// TestLookupWaitsForALeader: a member that is cut off must not take the silence for a loss.
func TestLookupWaitsForALeader(t *testing.T) {
	c := clusterWithResult(t, 3)
	c.pass(500) // the commit index is stored
	m := c.member(1)
	m.kill()
	c.without(c.member(2), func() {
		c.without(c.member(3), func() {
			m.start()
			c.pass(200)
			expect(t, "it is still looking", m.group.lookups.isActive.Load(), true)
		})
	})
}

// TestSavedResultsOfAnotherDirectory: another cluster may have had the same session, serial and index.
func TestSavedResultsOfAnotherDirectory(t *testing.T) {
	m := clusterWithResult(t, 1).member(1)
	own, dir := m.host.Identity().Incarnation, m.host.resultsDir()
	m.stopCleanly()
	file := datadir.ResultsFile(testGroup)
	body, err := file.Read(m.fs, dir)
	if _, ok := decodeSavedResults(body[:len(body)-1], own); err != nil || ok {
		t.Errorf("a truncated table is valid: %v", err)
	}
	body[0]++
	if err := file.Write(m.fs, dir, body); err != nil {
		t.Fatal(err)
	}
	m.start()
	expect(t, "the retry", m.c.elect(1).run(firstCommand, "a"), lostResult)
}

// storingMachine has one record for all entries.
type storingMachine struct {
	*diskMachine
	record  []byte
	err     error
	deleted []raft.Index
}

func (k *storingMachine) Features() Features                    { return Features{Durable: k, Results: k} }
func (k *storingMachine) LoadResult(raft.Index) ([]byte, error) { return k.record, k.err }

func (k *storingMachine) DeleteResults(through raft.Index) error {
	k.deleted = append(k.deleted, through)
	return nil
}

func (m *member) restartWithStore(store *storingMachine) {
	m.kill()
	var err error
	if m.durable, err = openDiskMachine(m.fs); err != nil {
		m.c.t.Fatal(err)
	}
	store.diskMachine, m.machine = m.durable, &m.durable.recorder
	m.startWith(func(*Config) {}, store)
}

func TestStoredResult(t *testing.T) {
	for name, test := range map[string]struct {
		store storingMachine
		want  string // empty if the group stops
	}{
		"its record":      {storingMachine{record: recordOf(3, "stored")}, "applied at 3: stored"},
		"none":            {storingMachine{}, lostResult},
		"another entry's": {storingMachine{record: recordOf(4, "stored")}, ""},
		"a changed one":   {storingMachine{record: append(recordOf(3, "stored"), 0)}, ""},
		"a failed read":   {storingMachine{err: errors.New("failed")}, ""},
	} {
		m := clusterWithResult(t, 1).member(1)
		m.restartWithStore(&test.store)
		if m.c.pass(100); (m.group.Err() != nil) != (test.want == "") {
			t.Errorf("%s: the group has the error %v", name, m.group.Err())
		} else if test.want != "" {
			expect(t, name, m.run(firstCommand, "a"), test.want)
		}
	}
}

// TestStoredResultsOutlastTheirSnapshot: the snapshot that is being taken may never become durable.
func TestStoredResultsOutlastTheirSnapshot(t *testing.T) {
	c, store := newDurableCluster(t, 1).startAll(), &storingMachine{}
	m := c.member(1)
	m.restartWithStore(store)
	c.elect(1)
	for i := 0; i < 200; i += 10 {
		durable, _ := m.host.snapshots.End(testGroup)
		m.stalled[PartSnapshotter] = true
		c.fill(m, i, i+10)
		if n := len(store.deleted); n > 0 && store.deleted[n-1] > durable {
			t.Fatalf("it has deleted the results up to %d, and the snapshot ends at %d", store.deleted[n-1], durable)
		}
		m.stalled[PartSnapshotter] = false
		c.pass(5)
	}
	if len(store.deleted) == 0 {
		t.Error("no results were deleted")
	}
}

// markForked makes it seem that a peer has committed other commands than this member.
func (m *member) markForked(peer raft.NodeID) {
	m.c.t.Helper()
	prints := m.host.Stamps().Fingerprints()
	for i := range prints {
		if prints[i].Sum >= lineage.SumCommand {
			prints[i].Sum ^= 1
		}
	}
	if m.host.Stamps().Compare(peer, prints); !m.group.onShard().reverts.IsForkedFrom(peer) {
		m.c.t.Fatalf("n%d has not forked: this proves nothing", peer)
	}
}

// TestReplyOfAnotherHistory: it has other responses at the same indexes.
func TestReplyOfAnotherHistory(t *testing.T) {
	for forked, want := range map[raft.NodeID]string{3: "waits", 2: "applied at 3: sent"} {
		m, p := lookingUp(t)
		m.markForked(forked)
		reply := session.Message{Key: firstKey, IsReply: true}
		reply.Response, _ = session.DecodeRecord(recordOf(3, "sent"))
		m.receive(3, raft.Digests{Group: testGroup, Report: reply.Encode()})
		m.work()
		expect(t, "the retry", m.reply(p), want)
	}
}

// TestWhichQueryGetsAReply: a member that declines is not asked again, so one that may yet get the response is silent.
func TestWhichQueryGetsAReply(t *testing.T) {
	const silent, declines, found = "silent", "declines", "a was number 1"
	for name, test := range map[string]struct {
		from raft.NodeID
		key  session.Key
		edit func(*member)
		want string
	}{
		"a member's":          {2, firstKey, nil, found},
		"a stranger's":        {9, firstKey, nil, silent},
		"another history's":   {2, firstKey, func(m *member) { m.markForked(2) }, silent},
		"for another session": {2, session.Key{Session: 1, Serial: 1, Index: 3}, nil, declines},
		"for another serial":  {2, session.Key{Session: 2, Serial: 2, Index: 3}, nil, declines},
		"for an older entry":  {2, session.Key{Session: 2, Serial: 1, Index: 2}, nil, declines},
		"for a later entry":   {2, session.Key{Session: 2, Serial: 2, Index: 4}, nil, silent},
		"during the replay":   {2, firstKey, func(m *member) { m.group.onApplier().resumeIndex = 4 }, silent},
		"after the replay":    {2, firstKey, func(m *member) { m.group.onApplier().resumeIndex = 3 }, found},
		"it is only in the file": {2, firstKey, func(m *member) {
			m.stopCleanly()
			m.start()
			m.c.pass(100)
			g := m.group.onApplier() // as after a snapshot that lacks it
			g.sessions.Find(firstKey).Lose()
			g.results.isDue = true
		}, found},
		"without a state": {2, firstKey, func(m *member) { m.group.recovery.stateLost.Store(true) }, silent},
	} {
		m := clusterWithResult(t, 3).member(1)
		if test.edit != nil {
			test.edit(m)
		}
		m.receive(test.from, raft.Digests{Group: testGroup, Report: session.Message{Key: test.key}.Encode()})
		m.work()
		got := silent
		for _, sent := range take[raft.Digests](m.c, test.from) {
			reply, _ := session.DecodeMessage(sent.message(t).(raft.Digests).Report)
			if !reply.IsReply || reply.Key != test.key {
				t.Fatalf("%s: the reply is %+v", name, reply)
			}
			response, _ := reply.Response.Stored()
			got = cmp.Or(string(response), declines)
		}
		expect(t, name, got, test.want)
		expect(t, name+": the queued bytes", m.group.lookups.queuedBytes.Load(), 0)
	}
}

// clusterWithResults is clusterWithResult with the serials 1 to n, all of which are still wanted.
func clusterWithResults(t *testing.T, n uint64) *cluster {
	c := clusterWithResult(t, 3)
	for serial := uint64(2); serial <= n; serial++ {
		c.member(1).run(of(2, serial, 1), "a")
	}
	c.pass(5)
	return c
}

func resultOf(serial uint64) string {
	return fmt.Sprintf("applied at %d: a was number %d", serial+2, serial)
}

// TestConcurrentLookups: each retry gets the outcome of its own command, also if several wait for the same one.
func TestConcurrentLookups(t *testing.T) {
	for _, returns := range []bool{true, false} {
		c := clusterWithResults(t, 3)
		c.member(3).stopCleanly()
		c.crashAndStart(1, 2)
		m, serials := c.elect(1), []uint64{3, 2, 1, 2, 3, 3}
		var retries []*Proposal
		for _, serial := range serials {
			retries = append(retries, m.try(of(2, serial, 1), "a"))
		}
		c.settle()
		m.group.Abandon(retries[0])
		if returns {
			c.member(3).start()
		}
		c.pass(100)
		for i, serial := range serials[1:] {
			want := resultOf(serial)
			if !returns {
				want = fmt.Sprint("response lost, applied at ", serial+2)
			}
			expect(t, "a retry", m.reply(retries[i+1]), want)
		}
	}
}

// TestWholeBacklogIsRecovered: more results are lost than are looked up at once, and then their other copies go.
func TestWholeBacklogIsRecovered(t *testing.T) {
	const n = backgroundLookupsMax + 3
	c := clusterWithResults(t, n)
	c.crashAndStart(2)
	c.pass(4) // less than the time between two rounds
	c.crashAndStart(1, 3)
	m := c.elect(2)
	for serial := uint64(1); serial <= n; serial++ {
		expect(t, "a retry", m.run(of(2, serial, 1), "a"), resultOf(serial))
	}
}

// TestOutdatedBacklog: a response may be released, or recovered, before its lookup starts.
func TestOutdatedBacklog(t *testing.T) {
	g := clusterWithResult(t, 3).member(1).group.onApplier()
	g.results.backlog = []session.Key{{Session: 9, Serial: 1, Index: 3}, firstKey}
	g.continueBacklog()
	expect(t, "lookups", g.shared.lookups.isActive.Load(), false)
}
