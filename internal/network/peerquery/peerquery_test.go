package peerquery

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

const cluster = 0xc

// member is member 1, whose configuration at index 7 also lists member a. It has started group b.
type member struct{}

func found(is bool) Lookup {
	if is {
		return Lookup{Member: 0xa, Incarnation: 0xaa, Version: 7}
	}
	return Lookup{Version: 7}
}

func (member) Identify() Lookup                             { return Lookup{Member: 1, Incarnation: 0x11, Version: 7} }
func (member) FindID(id raft.NodeID) Lookup                 { return found(id == 0xa) }
func (member) FindAddress(address string) Lookup            { return found(address == "listed:1") }
func (member) FindConnected(address string) Lookup          { return found(address == "moved:1") }
func (member) CommandVersion(g raft.GroupID) (uint32, bool) { return 3, g == 0xb }
func (member) HasEntries(g raft.GroupID) bool               { return g == 0xb }
func (member) DoubtsBootstrap() bool                        { return true }
func (member) SessionSupport() SessionSupport               { return SessionSupport{true, 0xe} }

var someKey = peerkey.Key("ed25519:" + strings.Repeat("A", 43))

func (member) FindKey(key peerkey.Key) Pin {
	return Pin{Member: found(key == someKey).Member, Version: 7, HasKeys: true, IsPinned: true}
}

func (member) Replace(q Replace) Replacement {
	return map[Replace]Replacement{{0xa, cluster, 0xd}: {Committed, 0xd}}[q]
}

func (member) NextGroup(id raft.NodeID, after raft.GroupID) Group {
	return map[bool]Group{true: {0xb, 5}}[id == 0xa && after < 0xb]
}

func (member) KnowsBackup(g raft.GroupID, q BackupQuery) bool {
	return g == 0xb && q == BackupQuery{0xc, true}
}

func (member) Archived(g raft.GroupID, q ArchivedQuery) Archived {
	return map[bool]Archived{true: {4, 5, 6, true}}[g == 0xb && q == ArchivedQuery{2, 3}]
}

func (member) Migration() (lineage.Migration, bool) {
	return lineage.Migration{Index: 4, Term: 5, Revision: 6}, true
}

func current(form string) (wire.Answer, error) {
	a := wire.Answer{ClusterID: cluster}
	a.Member, a.Incarnation, a.At = Serve(member{}, form)
	return a, nil
}

// first knows no form, and takes every query for an address.
func first(form string) (wire.Answer, error) {
	a := wire.Answer{ClusterID: cluster}
	a.Member, a.Incarnation, a.At = fieldsOf(member{}.FindAddress(form))
	return a, nil
}

func show(results ...any) string {
	return strings.TrimSuffix(strings.TrimSpace(fmt.Sprintln(results...)), " <nil>")
}

// TestReleasedForms: both ends share the encoding, so otherwise only a cluster with an older release would fail. And
// the configuration's index, which an old release sends for a form that it does not know, is never taken for a result.
func TestReleasedForms(t *testing.T) {
	const nobody = "{12 0 0 7}"
	for _, test := range []struct {
		wire, result, ofFirst string
		ask                   func(Peer) string
	}{
		{" 1 11 7;", "{12 1 17 7}", nobody, func(p Peer) string { return show(p.Identify()) }},
		{"& 1 11 7;", "{12 1 17 7}", nobody, func(p Peer) string { return show(p.FindAddress("&")) }},
		{"#a a aa 7;", "{12 10 170 7}", nobody, func(p Peer) string { return show(p.FindID(0xa)) }},
		{"@moved:1 a aa 7;", "{12 10 170 7}", nobody, func(p Peer) string { return show(p.FindConnected("moved:1")) }},
		{"moved:1 0 0 7;", nobody, nobody, func(p Peer) string { return show(p.FindAddress("moved:1")) }},
		{"%b 1 11 3;", "1 3", "0 0", func(p Peer) string { return show(p.CommandVersion(0xb)) }},
		{"%f 0 0 7;", "0 0", "0 0", func(p Peer) string { return show(p.CommandVersion(0xf)) }},
		{"!b 1 11 2;", "true", "true", func(p Peer) string { return show(p.HasEntries(cluster, 1, 0xb)) }},
		{"!f 1 11 1;", "false", "true", func(p Peer) string { return show(p.HasEntries(cluster, 1, 0xf)) }},
		{"!f 1 11 1;", "true", "true", func(p Peer) string { return show(p.HasEntries(cluster, 2, 0xf)) }},
		{"!f 1 11 1;", "true", "true", func(p Peer) string { return show(p.HasEntries(9, 1, 0xf)) }},
		{"=a.c.d a d 4;", "{4 13}", "{0 0}", func(p Peer) string { return show(p.Replace(Replace{10, 12, 13})) }},
		{"=b.c.d 0 0 0;", "{0 0}", "{0 0}", func(p Peer) string { return show(p.Replace(Replace{11, 12, 13})) }},
		{"&a.0 a 5 b;", "{11 5}", "{0 0}", func(p Peer) string { return show(p.NextGroup(cluster, 0xa, 0)) }},
		{"&a.0 a 5 b;", "{0 0}", "{0 0}", func(p Peer) string { return show(p.NextGroup(9, 0xa, 0)) }},
		{"&a.b 0 0 0;", "{0 0}", "{0 0}", func(p Peer) string { return show(p.NextGroup(cluster, 0xa, 0xb)) }},
		{"+origin 1 5 4;+origin.revision 1 6 4;", "{4 5 6} true", "{0 0 0} false", func(p Peer) string {
			return show(p.Migration())
		}},
		{"+backup:b.c.true 1 0 0;", "true", "false", func(p Peer) string {
			return show(p.KnowsBackup(cluster, 0xb, BackupQuery{0xc, true}))
		}},
		{"+archived:b.2.3 300000005 6 4;", "{4 5 6 true}", "{0 0 0 false}", func(p Peer) string {
			return show(p.Archived(cluster, 0xb, ArchivedQuery{2, 3}))
		}},
		{
			"+key:" + string(someKey) + " a 5 7;",
			"{12 10 7 true false true false}", "{12 0 7 false false false false}",
			func(p Peer) string { return show(p.FindKey(someKey)) },
		},
		{"+sessions 1 e 1;", "{12 1 0 0} {true 14}", nobody + " {false 0}", func(p Peer) string {
			return show(p.SessionSupport())
		}},
		{"+restore 0 0 7;", "{0 0 0 0} false", "{0 0 0 0} false", func(p Peer) string { return show(p.Restore()) }},
	} {
		exchanged := ""
		result := test.ask(func(form string) (wire.Answer, error) {
			a, err := current(form)
			exchanged += fmt.Sprintf("%s %x %x %x;", form, a.Member, a.Incarnation, a.At)
			return a, err
		})
		if old := test.ask(first); exchanged != test.wire || result != test.result || old != test.ofFirst {
			t.Errorf("got %q, %q, %q; want %q, %q, %q", exchanged, result, old, test.wire, test.result, test.ofFirst)
		}
	}
	if a := ServeStreamSupport(cluster, 1, 2); a.Member != 1 || a.Incarnation != 2 {
		t.Errorf("got %+v", a)
	}
	got := show(NoLeader, Pending, Connected, Committed, ArchiveEmpty, ArchiveHasBackup,
		LogReport().Address, StreamSupport().Address, StreamGroup(0xb).Address)
	if want := "1 2 3 4 1 2 +log +conversation +group:b"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWaitingServer(t *testing.T) {
	want := Restore{Member: 1, Prepared: cluster, Archive: ArchiveHasBackup}
	peer := Peer(func(form string) (wire.Answer, error) {
		var conn bytes.Buffer
		ServeRestore(&conn, form, want)
		return wire.ReadAnswer(&conn)
	})
	if got, isWaiting, err := peer.Restore(); got != want || !isWaiting {
		t.Errorf("%v, %v, %v", got, isWaiting, err)
	}
	if _, err := peer.Identify(); !IsWaiting(err) || IsWaiting(io.ErrClosedPipe) {
		t.Errorf("Identify: %v", err)
	}
}

// TestDescribe: a peer disowns a member only on evidence.
func TestDescribe(t *testing.T) {
	takenOver := func(form string) (wire.Answer, error) {
		if form != selfForm {
			return wire.Answer{ClusterID: 9, At: 3}, nil
		}
		return current(form)
	}
	for name, test := range map[string]struct {
		peer    Peer
		self    raft.Member
		disowns bool
	}{
		"listed":                    {current, raft.Member{ID: 0xa, Incarnation: 0xaa, Address: "moved:1"}, false},
		"another directory":         {current, raft.Member{ID: 0xa, Incarnation: 1}, true},
		"not listed":                {current, raft.Member{ID: 0xb, Incarnation: 1}, true},
		"two servers respond":       {takenOver, raft.Member{ID: 0xa, Incarnation: 1}, false},
		"too old to know the query": {first, raft.Member{ID: 0xa, Incarnation: 0xaa}, false},
	} {
		own := lineage.Record{Cluster: cluster, Member: test.self.ID, Incarnation: test.self.Incarnation}
		own.Membership.Members = []raft.Member{test.self}
		if r, err := test.peer.Describe(own); err != nil || r.Disowns(own) != test.disowns {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

// FuzzServe: a request for a replacement always names the member whose certificate the transport has verified.
func FuzzServe(f *testing.F) {
	for _, s := range []string{"=a.2.3", "=a.2.3x", "=0_a.2.3", "= a.2.3", "=", "&a.0", "#", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, form string) {
		Serve(member{}, form)
		verified, isRestricted := Sender(form)
		if q, ok := parseReplace(form); ok && (!isRestricted || verified != q.Member) {
			t.Errorf("%q is parsed as %v", form, q)
		}
	})
}
