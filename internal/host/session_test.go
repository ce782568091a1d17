package host

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// registerAs proposes the registration of a session, and returns its outcome.
func (m *member) registerAs(id raft.Index, l SessionLimits) (raft.Index, error) {
	m.c.t.Helper()
	p := &Proposal{}
	p.RegisterSession(id, l)
	if err := m.group.Propose(p); err != nil {
		m.c.t.Fatal(err)
	}
	m.c.settle()
	return m.group.Outcome(p)
}

// register registers a session whose ID is its index, and waits for it.
func (m *member) register(l SessionLimits) raft.Index {
	m.c.t.Helper()
	id, err := m.registerAs(0, l)
	if err != nil || id == 0 {
		m.c.t.Fatalf("n%d: no session: %v", m.id, err)
	}
	return id
}

// try proposes a command of a session.
func (m *member) try(c SessionCommand, command string) *Proposal {
	m.c.t.Helper()
	p := &Proposal{Data: append(make([]byte, SessionHeaderBytes), command...)}
	p.InSession(c)
	if err := m.group.Propose(p); err != nil {
		m.c.t.Fatal(err)
	}
	return p
}

// reply describes the outcome of a session's command so far.
func (m *member) reply(p *Proposal) string {
	outcome := m.outcome(p)
	if !isClosed(p.Done()) {
		return outcome
	}
	if i, err := m.group.Outcome(p); errors.Is(err, ErrResultUnavailable) {
		return fmt.Sprintf("response lost, applied at %d", i)
	}
	switch b, stored, duplicate := p.Response(); {
	case stored:
		return fmt.Sprintf("%s: %s", outcome, b)
	case duplicate:
		return outcome + " without a response"
	}
	return outcome
}

// run proposes a session's command, and returns its outcome.
func (m *member) run(c SessionCommand, command string) string {
	m.c.t.Helper()
	p := m.try(c, command)
	m.c.settle()
	return m.reply(p)
}

func of(session raft.Index, serial, wanted uint64) SessionCommand {
	return SessionCommand{Session: session, Serial: serial, Wanted: wanted}
}

// TestSessions: the outcomes that the callers of session commands see, and how often the commands are applied. Each
// case starts with three members and a session that was registered at entry 2, and n1 leads.
func TestSessions(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(t *testing.T, c *cluster)
		want string // exactly the commands that all members have applied in the end
	}{
		{"K1 tried again elsewhere", func(t *testing.T, c *cluster) {
			expect(t, "at first", c.member(1).run(of(2, 1, 1), "a"), "applied at 3")
			expect(t, "at n2", c.member(2).run(of(2, 1, 1), "a"), "applied at 3: a was number 1")
			expect(t, "at n1", c.member(1).run(of(2, 1, 1), "a"), "applied at 3: a was number 1")
			expect(t, "the next one", c.member(3).run(of(2, 2, 1), "b"), "applied at 6")
		}, "a b"},

		// Without sessions, the client in the figure, which gets no response, would have its command applied twice.
		{"K1, figure 6.2: its leader dies before it responds", func(t *testing.T, c *cluster) {
			m := c.member(1)
			m.try(of(2, 1, 1), "a")
			c.settle()
			m.kill()
			c.pass(30)
			expect(t, "at another leader", c.member(2).run(of(2, 1, 1), "a"), "applied at 3: a was number 1")
			m.start()
		}, "a"},

		{"without a response", func(t *testing.T, c *cluster) {
			c.member(1).run(of(2, 1, 1), "-")
			expect(t, "again", c.member(2).run(of(2, 1, 1), "-"), "applied at 3 without a response")
		}, "-"},

		{"tried twice at once", func(t *testing.T, c *cluster) {
			p, q := c.member(1).try(of(2, 1, 1), "a"), c.member(1).try(of(2, 1, 1), "a")
			c.settle() // both are in one batch
			expect(t, "the first", c.member(1).reply(p), "applied at 3")
			expect(t, "the second", c.member(1).reply(q), "applied at 3: a was number 1")
		}, "a"},

		{"K6 abandoned, and tried again at another member", func(t *testing.T, c *cluster) {
			p := c.member(2).try(of(2, 1, 1), "a")
			c.member(2).work()
			late := take[raft.ForwardProposals](c, 1)
			i, err := c.member(2).group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "unknown")
			expect(t, "at n3", c.member(3).run(of(2, 1, 1), "a"), "applied at 3")
			c.network = append(c.network, late...)
			c.settle()
		}, "a"},

		{"several in flight, in any order", func(t *testing.T, c *cluster) {
			for _, serial := range []uint64{3, 1, 2, 3, 1} {
				c.member(raft.NodeID(serial)).try(of(2, serial, 1), fmt.Sprint(serial))
				c.settle()
			}
			expect(t, "2 again", c.member(1).run(of(2, 2, 1), "2"), "applied at 5: 2 was number 3")
		}, "3 1 2"},

		{"a released response", func(t *testing.T, c *cluster) {
			c.member(1).run(of(2, 1, 1), "a")
			c.member(1).run(of(2, 2, 2), "b")
			expect(t, "1 again", c.member(1).run(of(2, 1, 1), "a"), "unknown")
			expect(t, "2 again", c.member(2).run(of(2, 2, 2), "b"), "applied at 4: b was number 2")
			expect(t, "a number that was left out", c.member(2).run(of(2, 5, 5), "c"), "applied at 7")
			expect(t, "one that comes late", c.member(2).run(of(2, 4, 1), "d"), "unknown")
		}, "a b c"},

		{"too many responses that are wanted", func(t *testing.T, c *cluster) {
			id := c.member(1).register(SessionLimits{OpenMax: 2})
			c.member(1).run(of(id, 1, 1), "a")
			c.member(1).run(of(id, 2, 1), "b")
			expect(t, "one more", c.member(1).run(of(id, 3, 1), "c"), "not committed, overloaded")
			expect(t, "those that are there", c.member(2).run(of(id, 2, 1), "b"), "applied at 5: b was number 2")
			expect(t, "when one is released", c.member(2).run(of(id, 3, 2), "c"), "applied at 8")
			expect(t, "a later one", c.member(2).run(of(id, 5, 3), "x"), "not committed, overloaded")
			expect(t, "never starved by later ones", c.member(2).run(of(id, 4, 3), "d"), "applied at 10")
		}, "a b c d"},

		{"K5 more sessions than the limit", func(t *testing.T, c *cluster) {
			limits := SessionLimits{SessionsMax: 2}
			a := c.member(1).register(limits)
			c.member(1).run(of(a, 1, 1), "a")
			b := c.member(2).register(limits) // evicts the one at 2
			expect(t, "the first", c.member(1).run(of(2, 1, 1), "x"), "not committed, session expired")
			c.member(2).run(of(b, 1, 1), "b")
			expect(t, "of a, in use", c.member(3).run(of(a, 1, 1), "a"), "applied at 4: a was number 1")
			c.member(3).register(limits) // evicts b, which was used less recently than a
			expect(t, "of b, again", c.member(1).run(of(b, 1, 1), "b"), "not committed, session expired")
			expect(t, "of a, the next", c.member(1).run(of(a, 2, 2), "c"), "applied at 11")
		}, "a b c"},

		{"more responses than the limit", func(t *testing.T, c *cluster) {
			limits := SessionLimits{OpenMax: 2, ResponsesMax: 3}
			a, b := c.member(1).register(limits), c.member(1).register(limits)
			for serial := uint64(1); serial <= 2; serial++ {
				c.member(1).run(of(a, serial, 1), fmt.Sprint("a", serial))
				c.member(1).run(of(b, serial, 1), fmt.Sprint("b", serial))
			}
			expect(t, "of a", c.member(1).run(of(a, 3, 3), "x"), "not committed, session expired")
			expect(t, "of b", c.member(1).run(of(b, 2, 1), "b2"), "applied at 8: b2 was number 4")
		}, "a1 b1 a2 b2"},

		{"more bytes of responses than the limit", func(t *testing.T, c *cluster) {
			id := c.member(1).register(SessionLimits{ResponseBytesMax: 160}) // one has at most 20
			for serial := uint64(1); serial <= 20; serial++ {
				c.member(1).run(of(id, serial, 1), "a")
			}
			c.member(1).run(of(id, 21, 1), "a-long-one")
			expect(t, "an old one", c.member(2).run(of(id, 9, 1), "a"), "response lost, applied at 12")
			expect(t, "the newest", c.member(2).run(of(id, 20, 1), "a"), "applied at 23: a was number 20")
			expect(t, "a long one", c.member(2).run(of(id, 21, 1), "a-long-one"), "response lost, applied at 24")
			for _, m := range c.members {
				if n := m.group.onApplier().sessions.Bytes(); n > 160 {
					t.Errorf("n%d keeps %d bytes", m.id, n)
				}
			}
		}, strings.Repeat("a ", 20) + "a-long-one"},

		{"of a session that was closed", func(t *testing.T, c *cluster) {
			c.member(1).run(of(2, 1, 1), "a")
			for range 2 {
				p := &Proposal{}
				p.EndSession(2)
				c.member(2).group.Propose(p)
				c.settle()
				if _, err := c.member(2).group.Outcome(p); err != nil {
					t.Error(err)
				}
			}
			expect(t, "again", c.member(1).run(of(2, 1, 1), "a"), "not committed, session expired")
		}, "a"},

		{"of a session that there never was", func(t *testing.T, c *cluster) {
			expect(t, "at once", c.member(1).run(of(77, 1, 1), "a"), "not committed, session expired")
		}, ""},

		{"with a random ID", func(t *testing.T, c *cluster) {
			id := RandomSessionID(0)
			expect(t, "the registration", describe(c.member(2).registerAs(id, SessionLimits{})), "applied at 3")
			expect(t, "at first", c.member(1).run(of(id, 1, 1), "a"), "applied at 4")
			expect(t, "by its index", c.member(1).run(of(3, 1, 1), "x"), "not committed, session expired")
			expect(t, "again", c.member(3).run(of(id, 1, 1), "a"), "applied at 4: a was number 1")
		}, "a"},

		{"an ID that is in use", func(t *testing.T, c *cluster) {
			c.member(1).run(of(2, 1, 1), "a")
			expect(t, "its registration", describe(c.member(2).registerAs(2, SessionLimits{SessionsMax: 1})),
				"not committed")
			expect(t, "its owner", c.member(3).run(of(2, 1, 1), "a"), "applied at 3: a was number 1")
		}, "a"},

		{"too large", func(t *testing.T, c *cluster) {
			p := &Proposal{Data: make([]byte, SessionHeaderBytes+8<<20+1)}
			p.InSession(of(2, 1, 1))
			expect(t, "at once", describe(0, c.member(1).group.Propose(p)), "not committed, too large")
		}, ""},

		{"over a change of the leader", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.try(of(2, 1, 1), "a")
			m.work()
			c.network = nil
			c.depose(1, 2)
			expect(t, "at n3 meanwhile", c.member(3).run(of(2, 1, 1), "a"), "applied at 4")
			c.pass(3) // n1 learns that its own was lost, and retries it
			expect(t, "in the end", m.reply(p), "applied at 4: a was number 1")
		}, "a"},

		{"after a restart of everybody", func(t *testing.T, c *cluster) {
			c.member(1).run(of(2, 1, 1), "a")
			for _, m := range c.members {
				m.kill()
				m.start()
			}
			c.elect(2)
			expect(t, "again", c.member(1).run(of(2, 1, 1), "a"), "applied at 3: a was number 1")
		}, "a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			c.elect(1)
			expect(t, "the session", c.member(1).register(SessionLimits{}), 2)
			test.do(t, c)
			c.settle()
			c.pass(50)
			c.expectApplied(strings.Fields(test.want)...)
			c.sameTables()
		})
	}
}

// sameTables checks that all members have the same sessions (K8).
func (c *cluster) sameTables() {
	c.t.Helper()
	want := c.members[0].group.onApplier().sessions.Pin().Encode()
	for _, m := range c.members[1:] {
		if got := m.group.onApplier().sessions.Pin().Encode(); !bytes.Equal(got, want) {
			c.t.Errorf("n%d has the sessions %x, n1 has %x", m.id, got, want)
		}
	}
}

// TestK4_SessionsInSnapshots: a member that restores its state machine from a snapshot restores the sessions too.
func TestK4_SessionsInSnapshots(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	id := leader.register(SessionLimits{})
	expect(t, "at first", leader.run(of(id, 1, 1), "a"), "applied at 3")
	c.member(3).kill()
	c.fill(leader, 0, 100)
	c.member(3).start() // its missing entries are only in a snapshot
	c.pass(40)
	if c.member(3).first() <= 3 {
		t.Fatalf("n3 was not brought back by a snapshot: %v", c.member(3).group.Status())
	}
	c.depose(1, 3)
	c.pass(3)
	expect(t, "again, at the new leader", c.member(3).run(of(id, 1, 1), "a"), "applied at 3: a was number 1")
	for _, m := range c.members {
		m.cutPower()
		m.start()
	}
	c.elect(2)
	expect(t, "again, after a restart of everybody", c.member(1).run(of(id, 1, 1), "a"), "applied at 3: a was number 1")
	c.pass(20)
	c.sameState()
	c.sameTables()
}

// TestK4_ProposalsThatWaitForASnapshot: a member installs a snapshot while session proposals are pending on it. The
// snapshot shows which of them were applied.
func TestK4_ProposalsThatWaitForASnapshot(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	id := leader.register(SessionLimits{SessionsMax: 2})
	gone := leader.register(SessionLimits{SessionsMax: 2})
	applied := m.try(of(id, 1, 1), "a")
	expired := m.try(of(gone, 1, 1), "x")
	given := m.try(of(id, 4, 1), "d")
	plain := m.propose("plain")
	m.work()
	forwards := c.network
	c.network = nil
	lost := m.try(of(id, 2, 1), "b") // it is retried in a later term
	m.work()
	c.network = forwards
	c.without(m, func() { // it does not learn their outcomes
		c.settle()
		leader.run(of(id, 3, 1), "c")
		leader.register(SessionLimits{SessionsMax: 2})
		leader.run(of(id, 3, 1), "c") // so that the other session is the one that is evicted
		c.fill(leader, 0, 100)
		leader.group.Transfer(2)
		c.settle()
		c.fill(c.member(2), 100, 30)
	})
	if m.outcome(applied) != "waits" {
		t.Fatal("nothing has an outcome yet")
	}
	c.pass(100)
	if m.first() <= 3 {
		t.Fatalf("n3 was not brought back by a snapshot: %v", m.group.Status())
	}
	expect(t, "applied", m.reply(applied), "applied at 4: a was number 1")
	expect(t, "applied, too", m.reply(given), "applied at 6: d was number 3")
	expect(t, "of a session that was evicted", m.reply(expired), "unknown")
	expect(t, "its retry", m.run(of(gone, 1, 1), "x"), "not committed, session expired")
	expect(t, "lost, and retried", strings.HasPrefix(m.reply(lost), "applied at 1"), true)
	expect(t, "of no session", m.outcome(plain), "unknown")
	c.pass(20)
	c.sameState()
	c.sameTables()
	for _, command := range []string{"a", "b", "c", "d", "x", "plain"} {
		n := 0
		for _, got := range m.machine.commands {
			if got == command {
				n++
			}
		}
		expect(t, "applications of "+command, n, 1)
	}
}

// TestSessionsOfADurableMachine: a durable state machine does not reapply entries. So after a crash the responses since
// the newest snapshot come from the other members.
func TestSessionsOfADurableMachine(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	leader := c.elect(1)
	id := leader.register(SessionLimits{})
	leader.run(of(id, 1, 1), "a")
	c.fill(leader, 0, 60) // with snapshots
	leader.run(of(id, 2, 1), "b")
	leader.run(of(id, 1, 1), "a")
	m := c.member(2)
	m.kill()
	m.start()
	m.expectRestores(0)
	if newest, _, err := m.host.snapshots.Latest(testGroup); err != nil || newest.Index < 3 || newest.Index >= 64 {
		t.Fatalf("the newest snapshot is at %d, %v: this proves nothing", newest.Index, err)
	}
	c.pass(20)
	expect(t, "in the snapshot", m.run(of(id, 1, 1), "a"), "applied at 3: a was number 1")
	expect(t, "behind it", m.run(of(id, 2, 1), "b"), "applied at 64: b was number 62")
	expect(t, "behind it, at n3", c.member(3).run(of(id, 2, 1), "b"), "applied at 64: b was number 62")
	expect(t, "the next", m.run(of(id, 3, 1), "c"), "applied at 69")
	c.pass(20)
	c.sameState()
}

// TestUnknownSessionEntries: an entry that a newer version may have written stops the group, and is not skipped.
func TestUnknownSessionEntries(t *testing.T) {
	for _, data := range [][]byte{
		make([]byte, HeaderBytes),
		make([]byte, session.HeadBytes-1),
		append(make([]byte, session.HeadBytes-1), 99),
		append(make([]byte, session.HeadBytes-1), byte(session.KindRegister), 1),
		append(make([]byte, session.HeadBytes-1), byte(session.KindCommand), 1, 2, 3),
		append(make([]byte, session.HeadBytes-1), byte(session.KindEnd)),
		session.EncodeRegister(1, session.Limits{})[:session.HeadBytes+27],
		append(session.EncodeRegister(1, session.Limits{}), 0),
		append(session.EncodeRegister(1, session.Limits{})[:session.HeadBytes+20], make([]byte, 8)...), // the ID zero
	} {
		c := newCluster(t, 1).startAll()
		m := c.elect(1)
		p := &Proposal{Data: slices.Clone(data), session: &sessionProposal{}}
		if len(data) < session.HeadBytes {
			p.Data = append(p.Data, make([]byte, session.HeadBytes-len(data))...)
		}
		if err := m.group.Propose(p); err != nil {
			t.Fatal(err)
		}
		p.Data = p.Data[:len(data)] // as it will be in the log
		c.settle()
		if m.group.Err() == nil {
			t.Errorf("after an entry %x the group keeps running", data)
		}
	}
}

// TestGoldenSessions pins the bytes of entries and of the table.
func TestGoldenSessions(t *testing.T) {
	limits := SessionLimits{SessionsMax: 300, OpenMax: 4, ResponsesMax: 5, ResponseBytesMax: 600}
	var register, lowest, highest, command, end Proposal
	register.RegisterSession(0, limits)
	lowest.RegisterSession(RandomSessionID(0), limits)
	highest.RegisterSession(RandomSessionID(1<<64-1), limits)
	command.Data = append(make([]byte, SessionHeaderBytes), "set"...)
	command.InSession(of(300, 7, 5))
	end.EndSession(300)
	for _, p := range []*Proposal{&register, &lowest, &highest, &command, &end} {
		binary.LittleEndian.PutUint64(p.Data[session.MarkBytes:], 0x1122334455667788)
		binary.LittleEndian.PutUint64(p.Data[session.MarkBytes+8:], 9)
	}
	table := session.NewTable()
	table.Register(2, session.Limits(limits))
	table.Register(300, session.Limits(limits))
	for i, c := range []SessionCommand{of(300, 5, 5), of(300, 7, 5), of(300, 8, 5)} {
		_, a := table.Admit(raft.Index(301+i), session.Tag(c))
		if i == 1 {
			a.Keep([]byte("answer"))
		} else if i == 2 {
			a.Lose()
		}
		table.Store(a)
	}
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		{"registration", register.Data, "0000000000000000" + "8877665544332211" + "0900000000000000" + "01" +
			"2c010000" + "04000000" + "05000000" + "5802000000000000"},
		{"the lowest random ID", lowest.Data, "0000000000000000" + "8877665544332211" + "0900000000000000" + "05" +
			"2c010000" + "04000000" + "05000000" + "5802000000000000" + "0000000000001000"},
		{"the highest random ID", highest.Data[len(highest.Data)-8:], "ffffffffffff1f00"},
		{"command", command.Data, "0000000000000000" + "8877665544332211" + "0900000000000000" + "02" +
			"2c01000000000000" + "0700000000000000" + "0500000000000000" + "736574"},
		{"end", end.Data, "000000000000000088776655443322110900000000000000032c01000000000000"},
		{"table", table.Pin().Encode(), "424c5373" + "01" + "2100000000000000" +
			"ac020405d80402020000ac02050300ad020002ae020106616e7377657201af0202"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestSessionsOfAFailedMachine: a command occurs twice in the batch in which the state machine fails. Neither was
// applied, and the second caller must not be told that the first was.
func TestSessionsOfAFailedMachine(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	id := m.register(SessionLimits{})
	p, q := m.try(of(id, 1, 1), "a"), m.try(of(id, 1, 1), "a")
	m.machine.fail = errors.New("out of luck")
	m.work()
	expect(t, "the first", m.outcome(p), "unknown, failed")
	expect(t, "the second", m.outcome(q), "unknown, failed")
	m.c.expectApplied()
}

// TestRestoreRejectsBadSessionTable: a member must not restore the state machine from a snapshot whose session table
// it cannot read.
func TestRestoreRejectsBadSessionTable(t *testing.T) {
	m := newCluster(t, 1).startAll().member(1)
	meta := snapshot.Meta{Group: testGroup, Index: 5, Term: 1, Configuration: m.group.onApplier().appliedConfig}
	work := snapshotWork{group: m.group, write: func(w io.Writer) error {
		_, err := w.Write(append([]byte(session.Magic), make([]byte, session.TableHeadBytes)...))
		return err
	}}
	if _, err := m.group.onSnapshotter().store(m.host.snapshots, meta, &work); err != nil {
		t.Fatal(err)
	}
	err := m.group.onApplier().restore(meta)
	if err == nil || !strings.Contains(err.Error(), "format 0") || m.machine.commands != nil {
		t.Errorf("a snapshot with a table that cannot be read: %v; the state machine has %q", err, m.machine.commands)
	}
}
