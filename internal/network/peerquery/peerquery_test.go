package peerquery

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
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

func (member) Describe() lineage.Description {
	return lineage.Description{
		Phase: lineage.PhaseHeld, Cluster: cluster, Member: 1, Incarnation: 0x11, Index: 7,
		Members:   []lineage.Listed{{ID: 0xa, Incarnation: 0xaa, Address: "listed:1"}},
		Migration: lineage.Migration{Index: 4, Term: 5, Revision: 6}, IsMigrated: true,
	}
}

func (member) FindAddress(address string) Lookup            { return found(address == "listed:1") }
func (member) FindConnected(address string) Lookup          { return found(address == "moved:1") }
func (member) CommandVersion(g raft.GroupID) (uint32, bool) { return 3, g == 0xb }
func (member) HasEntries(g raft.GroupID) bool               { return g == 0xb }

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

func current(form string) (wire.HelloReply, error) {
	a, _ := Serve(member{}, form)
	return wire.ReadHelloReply(bytes.NewReader(wire.AppendHelloReply(nil, a)))
}

// old is that member on 0.8.0, which takes a call for an address.
func old(form string) (wire.HelloReply, error) { return serve08(member{}, form), nil }

// first knows no form, and takes every query for an address.
func first(form string) (wire.HelloReply, error) {
	a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster}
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
		{"+archived:b.2.3 300000005 6 4;", "{4 5 6 true}", "{0 0 0 false}", func(p Peer) string {
			return show(p.Archived(cluster, 0xb, ArchivedQuery{2, 3}))
		}},
		{
			"+key:" + string(someKey) + " a 5 7;",
			"{12 10 7 true false true false}", "{12 0 7 false false false false}",
			func(p Peer) string { return show(p.FindKey(someKey)) },
		},
	} {
		exchanged := ""
		result := test.ask(func(form string) (wire.HelloReply, error) {
			a, err := old(form)
			if !strings.HasPrefix(form, callForm) {
				exchanged += fmt.Sprintf("%s %x %x %x;", form, a.Member, a.Incarnation, a.At)
			}
			return a, err
		})
		if old := test.ask(first); exchanged != test.wire || result != test.result || old != test.ofFirst {
			t.Errorf("got %q, %q, %q; want %q, %q, %q", exchanged, result, old, test.wire, test.result, test.ofFirst)
		}
		calls := 0
		result = test.ask(func(form string) (wire.HelloReply, error) { calls++; return current(form) })
		if result != test.result || calls != 1 {
			t.Errorf("%q: got %q in %d calls; want %q in one", test.wire, result, calls, test.result)
		}
	}
	if a, _ := current("&"); a.Member != 1 {
		t.Errorf("0.8.0 would take this member for too old: %+v", a)
	}
	if a := ServeStreamSupport(cluster, 1, 2); a.Member != 1 || a.Incarnation != 2 {
		t.Errorf("got %+v", a)
	}
	got := show(NoLeader, Pending, Connected, Committed, lineage.ArchiveEmpty, lineage.ArchiveHasBackup,
		LogReport().Address, StreamSupport().Address, StreamGroup(0xb).Address)
	if want := "1 2 3 4 1 2 +log +conversation +group:b"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestFormsAndMethods holds the lists of what is on the wire.
func TestFormsAndMethods(t *testing.T) {
	var forms []string
	files, _ := filepath.Glob("*.go")
	for _, name := range files {
		source, _ := os.ReadFile(name)
		for _, m := range regexp.MustCompile(`(?m)^\s*(?:const )?(\w+)Form += `).FindAllSubmatch(source, -1) {
			forms = append(forms, strings.TrimSuffix(name, ".go")+"."+string(m[1]))
		}
	}
	want := "forms.call forms.log forms.join forms.streams forms.stream"
	for _, form := range strings.Fields("self labels member connected version entries nextGroup replace origin " +
		"revision restore joiner doubt archived release key") {
		want += " release08." + form
	}
	if got := strings.Join(forms, " "); got != want {
		t.Errorf("the forms are %s; add no form, but a field to lineage.Description", got)
	}
	calls := []string{
		describeMethod.form(struct{}{}), addressMethod.form("a:1"), connectedMethod.form("a:1"), keyMethod.form(""),
		versionMethod.form(1), entriesMethod.form(1), replaceMethod.form(Replace{1, 2, 3}),
		nextGroupMethod.form(inGroup[raft.NodeID]{1, 2}), archivedMethod.form(inGroup[ArchivedQuery]{}),
		backupMethod.form(inGroup[BackupQuery]{}),
	}
	var got strings.Builder
	for _, call := range calls {
		a, _ := current(call)
		release := withRelease(lineage.Description{}).Release
		fmt.Fprintf(&got, "%s\n\t%s", call, strings.Replace(a.Body, release, "X.Y", 1))
	}
	if golden, _ := os.ReadFile("testdata/calls.txt"); got.String() != string(golden) || len(calls) != len(methods) {
		t.Errorf("a new fact is a field, and released fields keep their names. Got:\n%s", &got)
	}
}

func TestCallsThatOldPeersLack(t *testing.T) {
	q := BackupQuery{0xc, true}
	if !Peer(current).KnowsBackup(cluster, 0xb, q) || Peer(current).KnowsBackup(9, 0xb, q) ||
		Peer(old).KnowsBackup(cluster, 0xb, q) {
		t.Error("only a current member of the cluster knows the backup")
	}
	if _, _, err := (method[int, int]{name: "later"}).call(current, 1); err == nil || IsWaiting(err) {
		t.Errorf("a method of a later release: %v", err)
	}
}

// TestWaitingServer: it describes itself to each release, and no caller takes it for a running member.
func TestWaitingServer(t *testing.T) {
	for _, want := range []lineage.Description{
		{Phase: lineage.PhaseRestoring, Member: 1, Cluster: cluster, Archive: lineage.ArchiveHasBackup},
		{Phase: lineage.PhaseRestoring, Member: 1},
		{Phase: lineage.PhaseEmpty, Member: 1, Cluster: cluster, Archive: lineage.ArchiveEmpty},
		{Phase: lineage.PhaseJoining, Name: lineage.HashOfName("a")},
		{Phase: lineage.PhaseWaiting},
	} {
		for _, isOld := range []bool{false, true} {
			peer := Peer(func(form string) (wire.HelloReply, error) {
				if a, responds := ServeWaiting(want, form); responds && !(isOld && a.Verdict == wire.Result) {
					return a, nil
				}
				return wire.HelloReply{}, io.EOF
			})
			got, err := peer.Describe(lineage.Record{})
			got.Release = ""
			if isSilent := isOld && want.Phase == lineage.PhaseWaiting; IsWaiting(err) != isSilent ||
				!isSilent && !reflect.DeepEqual(got, want) {
				t.Errorf("old: %t: got %+v, %v; want %+v", isOld, got, err, want)
			}
			_, errSelf := peer.Identify()
			_, errKey := peer.FindKey("")
			_, errOld := release08(peer).identify()
			if !IsWaiting(errSelf) || !IsWaiting(errKey) || !IsWaiting(errOld) {
				t.Errorf("%s, old: %t: got %v, %v, %v", want.Phase, isOld, errSelf, errKey, errOld)
			}
		}
	}
}

// TestOldPeerIsDescribedAlike: but it has only the members about which it was asked.
func TestOldPeerIsDescribedAlike(t *testing.T) {
	got, err := Peer(old).Describe(lineage.Record{Member: 0xa}, "listed:1")
	want := member{}.Describe()
	if want.IsPartial = true; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

type largest struct{ member }

func (largest) Describe() lineage.Description {
	d := member{}.Describe()
	d.Members = slices.Repeat([]lineage.Listed{{
		ID: math.MaxUint64, Incarnation: math.MaxUint64, IsVoter: true, IsLeaving: true,
		Address: strings.Repeat(`"`, raft.AddressBytesMax/2) + strings.Repeat("<", raft.AddressBytesMax/2),
	}}, raft.MembersMax)
	return d
}

func TestLargestDescriptionFits(t *testing.T) {
	d, err := Peer(func(form string) (wire.HelloReply, error) {
		a, _ := Serve(largest{}, form)
		return wire.ReadHelloReply(bytes.NewReader(wire.AppendHelloReply(nil, a)))
	}).Describe(lineage.Record{})
	if len(d.Members) != raft.MembersMax {
		t.Errorf("got %d members: %v", len(d.Members), err)
	}
}

// FuzzDescription: the addresses of a description go into logs.
func FuzzDescription(f *testing.F) {
	a, _ := current(describeMethod.form(struct{}{}))
	f.Add(a.Body)
	f.Add(strings.Replace(a.Body, "listed:1", `a\nb`, 1))
	f.Fuzz(func(t *testing.T, body string) {
		d, _ := Peer(func(string) (wire.HelloReply, error) {
			return wire.HelloReply{Verdict: wire.Result, Body: body}, nil
		}).Describe(lineage.Record{})
		for _, m := range d.Members {
			if err := wire.CheckAddress(m.Address); err != nil {
				t.Error(err)
			}
		}
	})
}

// TestDescribe: a peer disowns a member only on evidence.
func TestDescribe(t *testing.T) {
	takenOver := func(form string) (wire.HelloReply, error) {
		if form != selfForm {
			return wire.HelloReply{ClusterID: 9, At: 3}, nil
		}
		return old(form)
	}
	for name, test := range map[string]struct {
		peer    Peer
		self    raft.Member
		disowns bool
	}{
		"listed":                    {current, raft.Member{ID: 0xa, Incarnation: 0xaa, Address: "moved:1"}, false},
		"another directory":         {current, raft.Member{ID: 0xa, Incarnation: 1}, true},
		"not listed":                {current, raft.Member{ID: 0xb, Incarnation: 1}, true},
		"old, listed":               {old, raft.Member{ID: 0xa, Incarnation: 0xaa, Address: "moved:1"}, false},
		"old, another directory":    {old, raft.Member{ID: 0xa, Incarnation: 1}, true},
		"old, not listed":           {old, raft.Member{ID: 0xb, Incarnation: 1}, true},
		"two servers respond":       {takenOver, raft.Member{ID: 0xa, Incarnation: 1}, false},
		"too old to know the query": {first, raft.Member{ID: 0xa, Incarnation: 0xaa}, false},
	} {
		own := lineage.Record{Cluster: cluster, Member: test.self.ID, Incarnation: test.self.Incarnation}
		own.Membership.Members = []raft.Member{test.self}
		d, err := test.peer.Describe(own)
		isExpected := err == nil || err == errChanged || err == ErrTooOld
		if r := d.RecordFor(own); !isExpected || r.Disowns(own) != test.disowns {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

// FuzzServe: a request for a replacement always names the member whose certificate the transport has verified.
func FuzzServe(f *testing.F) {
	for _, s := range []string{
		"=a.2.3", "=a.2.3x", "=0_a.2.3", "= a.2.3", "=", "&a.0", "#", "", replaceMethod.form(Replace{10, 2, 3}),
		`+call:replace:{"Member":1,"member":2,"Incarnation":3}`, `+call:replace:{"Member":1,"Incarnation":3}x`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, form string) {
		Serve(replaceSpy{onReplace: func(q Replace) {
			verified, isRestricted := Sender(form)
			if !isRestricted || verified != q.Member || ChangesMembers(form) != (q.Incarnation != 0) {
				t.Errorf("%q is parsed as %v", form, q)
			}
		}}, form)
	})
}

type replaceSpy struct {
	member
	onReplace func(Replace)
}

func (s replaceSpy) Replace(q Replace) Replacement {
	s.onReplace(q)
	return Replacement{}
}
