package host

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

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
	key := session.Key{Session: firstCommand.Session, Serial: 1, Index: 3}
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

// TestReplyOfAnotherHistory: it has other responses at the same indexes.
func TestReplyOfAnotherHistory(t *testing.T) {
	m, p := lookingUp(t)
	other := newCluster(t, 3).startAll()
	other.fill(other.elect(1), 0, 5)
	m.host.Stamps().Compare(3, other.member(1).host.Stamps().Fingerprints())
	reply := session.Message{Key: session.Key{Session: firstCommand.Session, Serial: 1, Index: 3}, IsReply: true}
	reply.Response, _ = session.DecodeRecord(recordOf(3, "sent"))
	m.receive(3, raft.Digests{Group: testGroup, Report: reply.Encode()})
	m.c.settle()
	expect(t, "the retry", m.reply(p), "waits")
}
