package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

var update = flag.Bool("update", false, "rewrite the golden files in testdata")

// packets are the golden vectors: every kind, every flag, small and maximal numbers, and repeated fields with zero, one
// and two elements.
var packets = []struct {
	name string
	p    Packet
}{
	{"RequestVote", Packet{1, raft.RequestVote{Term: 7, CandidateID: 3, LastLogIndex: 300, LastLogTerm: 6}}},
	{"RequestVote pre-vote",
		Packet{1, raft.RequestVote{Term: 8, CandidateID: 3, LastLogIndex: 300, LastLogTerm: 6, PreVote: true}}},
	{"RequestVote transfer",
		Packet{1, raft.RequestVote{Term: 8, CandidateID: 3, LastLogIndex: 300, LastLogTerm: 6, Transfer: true}}},
	{"RequestVote largest", Packet{math.MaxUint64, raft.RequestVote{
		Term: math.MaxUint64, CandidateID: math.MaxUint64, LastLogIndex: math.MaxUint64, LastLogTerm: math.MaxUint64,
	}}},
	{"RequestVoteReply refused", Packet{1, raft.RequestVoteReply{Term: 9}}},
	{"RequestVoteReply granted", Packet{1, raft.RequestVoteReply{Term: 7, VoteGranted: true}}},
	{"RequestVoteReply refused by one of a cluster that there is",
		Packet{1, raft.RequestVoteReply{Term: 8, Founded: true}}},
	{"RequestVoteReply pre-vote of a stranger",
		Packet{1, raft.RequestVoteReply{Term: 8, PreVote: true, Founded: true, Stranger: 300}}},
	{"RequestVoteReply refused by one that knows the leader",
		Packet{1, raft.RequestVoteReply{Term: 9, Leader: raft.Vouch{ID: 300, Incarnation: 1 << 40, Index: 7}}}},
	{"RequestVoteReply pre-vote granted", Packet{1, raft.RequestVoteReply{Term: 8, VoteGranted: true, PreVote: true}}},
	{"AppendEntries heartbeat", Packet{
		2,
		raft.AppendEntries{Term: 7, LeaderID: 1, PrevLogIndex: 300, PrevLogTerm: 7, LeaderCommit: 299, ReadSeq: 41},
	}},
	{"AppendEntries first entry", Packet{
		2, raft.AppendEntries{Term: 1, LeaderID: 1, Entries: []raft.Entry{{Term: 1, Index: 1, Type: raft.EntryNoop}}},
	}},
	{"AppendEntries two terms", Packet{2, raft.AppendEntries{
		Term: 7, LeaderID: 1, PrevLogIndex: 127, PrevLogTerm: 5, LeaderCommit: 127,
		Entries: []raft.Entry{
			{Term: 6, Index: 128, Type: raft.EntryCommand, Data: []byte("set a 1")},
			{Term: 7, Index: 129, Type: raft.EntryNoop},
			{Term: 7, Index: 130, Type: raft.EntryCommand},
		},
	}}},
	{"AppendEntries sleep",
		Packet{2, raft.AppendEntries{
			Term: 7, LeaderID: 1, PrevLogIndex: 300, PrevLogTerm: 7, LeaderCommit: 300, ReadSeq: 42, Sleep: true,
		}}},
	{"AppendEntriesReply asleep", Packet{
		2, raft.AppendEntriesReply{
			Term: 7, Success: true, MatchIndex: 300, PrevLogIndex: 300, ReadSeq: 42, Asleep: true,
		},
	}},
	{"Repair", Packet{2, raft.Repair{
		Epoch: 9, LedTerm: 7, LedIndex: 12, PrevLogIndex: 4, PrevLogTerm: 6,
		Entries: []raft.Entry{{Index: 5, Term: 7, Data: []byte("x")}},
	}}},
	{"Awake", Packet{2, raft.Awake{Term: 7}}},
	{"Digests", Packet{0, raft.Digests{Group: 7, Report: []byte{1, 2, 3}}}},
	{"Beat", Packet{0, raft.Beat{Boot: 1 << 60, At: 1<<60 + 300, Heard: 1<<59 + 7}}},
	{"Beat wants", Packet{0, raft.Beat{Boot: 1 << 60, At: 1<<60 + 300, Wants: true}}},
	{"AppendEntriesReply success",
		Packet{2, raft.AppendEntriesReply{Term: 7, Success: true, MatchIndex: 130, ReadSeq: 42}}},
	{"AppendEntriesReply conflict", Packet{
		2, raft.AppendEntriesReply{Term: 7, PrevLogIndex: 127, ConflictTerm: 4, ConflictIndex: 90, ReadSeq: 42},
	}},
	{"AppendEntriesReply state machine", Packet{2, raft.AppendEntriesReply{
		Term: 7, Success: true, MatchIndex: 130, ReadSeq: 42, LacksState: true, CommandVersion: 2, Applied: 90,
	}}},
	{"AppendEntriesReply promise", Packet{
		2, raft.AppendEntriesReply{Term: 7, Success: true, MatchIndex: 130, ReadSeq: 42, Promise: 1_000_000_000},
	}},
	{"ForwardProposals none", Packet{3, raft.ForwardProposals{Term: 7, Stream: 300, Seq: 1}}},
	{"ForwardProposals",
		Packet{3, raft.ForwardProposals{Term: 7, Stream: 300, Seq: 2, Commands: [][]byte{[]byte("set b 2"), nil}}}},
	{"ForwardReply", Packet{3, raft.ForwardReply{Term: 8, Stream: 300, Seq: 2}}},
	{"ForwardReply overloaded",
		Packet{3, raft.ForwardReply{Term: 8, Stream: 300, Seq: 1, Reason: raft.RefusedOverloaded}}},
	{"ReadIndex", Packet{4, raft.ReadIndex{Term: 7, Seq: 1 << 40}}},
	{"ReadIndex lease", Packet{4, raft.ReadIndex{Term: 7, Seq: 1 << 40, Lease: true}}},
	{"ReadIndexReply", Packet{4, raft.ReadIndexReply{Term: 7, Seq: 1 << 40, Index: 130}}},
	{"TimeoutNow", Packet{4, raft.TimeoutNow{Term: 7, LastLogIndex: 300}}},
	{"InstallSnapshot", Packet{5, raft.InstallSnapshot{
		Term: 7, LeaderID: 1, LastIncludedIndex: 300, LastIncludedTerm: 6, Size: 1 << 20, Offset: 4096,
		Configuration: []byte("members"), Data: []byte("piece"),
	}}},
	{"ForwardChange", Packet{5, raft.ForwardChange{Term: 7, Change: raft.Change{
		ID: 99, Base: 98, Force: true,
		Members: []raft.Member{
			{ID: 1, Address: "a:1", Suffrage: raft.Voter, Priority: 2}, {ID: 300, Suffrage: raft.Learner},
		},
	}}}},
	{"ForwardChangeReply", Packet{5, raft.ForwardChangeReply{
		Term: 7, ID: 99, Reason: raft.ChangeUnreachable, Detail: "not heard", Unreachable: []raft.NodeID{3, 300},
	}}},
	{"ForwardChange ready", Packet{5, raft.ForwardChange{Term: 7, Change: raft.Change{ID: 99, Base: 98, Ready: true}}}},
	{"ForwardChange apart", Packet{5, raft.ForwardChange{Term: 7, Change: raft.Change{ID: 99, Base: 98, Apart: true}}}},
	{"ForwardChange labels", Packet{5, raft.ForwardChange{Term: 7, Change: raft.Change{
		ID: 99, Base: 98, Members: []raft.Member{{ID: 1, Suffrage: raft.Voter, Name: "a", Data: "bc"}},
	}}}},
	{"InstallSnapshotReply", Packet{5, raft.InstallSnapshotReply{Term: 7, LastIncludedIndex: 300, Offset: 4101}}},
}

func TestPacketGolden(t *testing.T) {
	var lines []string
	for _, c := range packets {
		lines = append(lines, fmt.Sprintf("%s: %x", c.name, AppendPacket(nil, c.p)))
	}
	want := golden(t, "packets.golden", lines)
	if len(want) != len(packets) {
		t.Fatalf("%d golden packets, %d here; run with -update if one was added", len(want), len(packets))
	}
	for i, c := range packets {
		name, digits, _ := strings.Cut(want[i], ": ")
		if name != c.name || lines[i] != want[i] {
			t.Errorf("written bytes changed\n got %s\nwant %s", lines[i], want[i])
		}
		b, err := hex.DecodeString(digits)
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodePacket(b)
		if err != nil || !reflect.DeepEqual(got, c.p) {
			t.Errorf("%s: decoded %+v, %v\nwant %+v", name, got, err, c.p)
		}
	}
}

// golden returns the lines of testdata/name, after writing them if -update is set.
func golden(t *testing.T, name string, lines []string) []string {
	t.Helper()
	name = filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")
}

// A message that is added to raft without an encoding would panic in the first cluster that sends it.
func TestEveryMessageHasAGoldenPacket(t *testing.T) {
	have := map[string]bool{}
	for _, c := range packets {
		have[reflect.TypeOf(c.p.Message).Name()] = true
	}
	f, err := parser.ParseFile(token.NewFileSet(), "../../../raft/message.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Recv == nil || fn.Name.Name != "isMessage" {
			continue
		}
		n++
		if name := fn.Recv.List[0].Type.(*ast.Ident).Name; !have[name] {
			t.Errorf("raft.%s has no golden packet", name)
		}
	}
	if n == 0 {
		t.Fatal("found no isMessage method in raft/message.go")
	}
}

// The size bound must count every element of a repeated field, or a packet of many small ones would exceed it.
func TestPacketSizeMaxOfMany(t *testing.T) {
	const many = 1000
	ids := make([]raft.NodeID, many)
	for i := range ids {
		ids[i] = math.MaxUint64
	}
	long := make([]byte, 200) // its length takes two bytes
	commands := slices.Repeat([][]byte{long}, many)
	for _, m := range []raft.Message{
		raft.ForwardProposals{Commands: commands}, raft.ForwardChangeReply{Unreachable: ids},
	} {
		p := Packet{1, m}
		if n, limit := len(AppendPacket(nil, p)), PacketSizeMax(p); n > limit {
			t.Errorf("%T: %d bytes, PacketSizeMax says %d", m, n, limit)
		}
	}
}

// Each case is a valid packet with one thing wrong.
func TestDecodePacketRejects(t *testing.T) {
	entries := func(m raft.AppendEntries, first uint64, terms ...byte) []byte {
		m.Entries = nil
		b := AppendPacket(nil, Packet{1, m})
		b = uvarints(b[:len(b)-2], first, uint64(len(terms)))
		for _, term := range terms {
			b = append(b, term, 0, 0)
		}
		return b
	}
	at5 := raft.AppendEntries{Term: 4, LeaderID: 1, PrevLogIndex: 5, PrevLogTerm: 2}
	for _, c := range []struct {
		name string
		b    []byte
		want string
	}{
		{"empty", nil, "empty packet"},
		{"kind 0", []byte{0, 1, 1, 1}, "kind 0"},
		{"unknown kind", []byte{99, 1, 1, 1}, "kind 99"},
		{"unknown flag", []byte{kindRequestVote, 1, 8, 7, 3, 9, 6}, "flag bit 3"},
		{"unknown flag of a reply", []byte{kindAppendEntriesReply, 1, 0x81, 7, 3, 9, 6, 0, 0}, "flag bit 7"},
		{"snapshot beyond its size", []byte{kindInstallSnapshot, 1, 7, 3, 9, 6, 10, 8, 0, 3, 1, 2, 3},
			"3 bytes at offset 8 of a snapshot of 10"},
		{"zero promise", []byte{kindAppendEntriesReply, 1, 2, 7, 3, 9, 6, 0, 0, 0}, "the duration is zero"},
		{"unknown flag of a read", []byte{kindReadIndex, 1, 2, 7, 1}, "flag bit 1"},
		{"long varint", []byte{kindReadIndex, 0x81, 0, 0, 7, 1}, "group is not a varint"},
		{"varint over 64 bits",
			append([]byte{kindReadIndex, 1, 0, 7}, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2),
			"seq is not a varint"},
		{"trailing byte", []byte{kindReadIndex, 1, 0, 7, 1, 0}, "1 bytes after"},
		{"more commands than bytes", []byte{kindForwardProposals, 1, 7, 9, 1, 3, 0, 0}, "3 cannot fit in 2 bytes"},
		{"commands without end",
			append([]byte{kindForwardProposals, 1, 7, 9, 1}, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f),
			"too many commands"},
		{"reply without its reason", []byte{kindForwardReply, 1, 7, 9, 1}, "ends before its reason"},
		{"command longer than the packet", []byte{kindForwardProposals, 1, 7, 9, 1, 1, 3, 'a', 'b'},
			"command is 3 bytes long"},
		{"gap before the entries", entries(at5, 7, 2), "entries from 7 after previous log index 5"},
		{"entries overlap", entries(at5, 5, 2), "entries from 5 after previous log index 5"},
		{"term below the previous", entries(at5, 6, 1), "entry 6 of term 1 is outside terms 2 to 4"},
		{"terms fall", entries(at5, 6, 3, 2), "entry 7 of term 2 is outside terms 3 to 4"},
		{"term above the message's", entries(at5, 6, 3, 5), "entry 7 of term 5 is outside terms 3 to 4"},
		{"term zero", entries(raft.AppendEntries{Term: 4}, 1, 0), "entry 1 of term 0"},
		{"previous term above the message's",
			entries(raft.AppendEntries{Term: 4, PrevLogIndex: 5, PrevLogTerm: 5}, 0), "previous log term 5"},
		{"entry index overflows",
			entries(raft.AppendEntries{Term: 4, PrevLogIndex: math.MaxUint64 - 1}, math.MaxUint64, 4, 4),
			"2 entries at index 18446744073709551615"},
		{"more entries than bytes", entries(at5, 6, 3, 3)[:len(entries(at5, 6, 3, 3))-1], "2 entries in 5 bytes"},
		{"offset overflows",
			uvarints([]byte{kindInstallSnapshot, 1, 7, 3, 9, 6, 10}, math.MaxUint64, 0, 3, 1, 2, 3),
			"at offset 18446744073709551615"},
		{"too many members", AppendPacket(nil, Packet{
			1, raft.ForwardChange{Term: 4, Change: raft.Change{Members: make([]raft.Member, raft.MembersMax+1)}},
		}), "65 members"},
		{"address too long", AppendPacket(nil, Packet{1, raft.ForwardChange{Term: 4, Change: raft.Change{
			Members: []raft.Member{{ID: 1, Address: strings.Repeat("a", raft.AddressBytesMax+1)}},
		}}}), "the limit is"},
		{"previous index is the maximum",
			entries(raft.AppendEntries{Term: 4, PrevLogIndex: math.MaxUint64}, 0, 4), "index 0"},
	} {
		p, err := DecodePacket(c.b)
		if !errors.Is(err, ErrMalformed) || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %+v, %v; want an error with %q", c.name, p, err, c.want)
		}
	}
}

func TestAppendPacketPanics(t *testing.T) {
	for name, p := range map[string]Packet{
		"no message": {},
		"gap before": {1, raft.AppendEntries{Term: 1, PrevLogIndex: 4, Entries: []raft.Entry{{Term: 1, Index: 6}}}},
		"gap within": {1, raft.AppendEntries{Term: 1, Entries: []raft.Entry{{Term: 1, Index: 1}, {Term: 1, Index: 3}}}},
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			AppendPacket(nil, p)
		}()
	}
}

// Decoded data aliases the input, so that a received entry is never copied, and its capacity equals its length.
func TestDecodedDataAliasesTheInput(t *testing.T) {
	b := AppendPacket(nil, Packet{1, raft.AppendEntries{
		Term:    1,
		Entries: []raft.Entry{{Term: 1, Index: 1, Data: []byte("abc")}, {Term: 1, Index: 2, Data: []byte("def")}},
	}})
	p, err := DecodePacket(b)
	if err != nil {
		t.Fatal(err)
	}
	es := p.Message.(raft.AppendEntries).Entries
	b[bytes.Index(b, []byte("abc"))] = 'X'
	if string(es[0].Data) != "Xbc" {
		t.Errorf("data %q was copied", es[0].Data)
	}
	if _ = append(es[0].Data, "!!!!!!"...); string(es[1].Data) != "def" {
		t.Errorf("appending to one entry's data changed the next to %q", es[1].Data)
	}
}

func FuzzDecodePacket(f *testing.F) {
	for _, c := range packets {
		f.Add(AppendPacket(nil, c.p))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		// The counter is process-wide, and jumps when the garbage collector flushes its caches. Only the decoder's
		// share is reproducible.
		measure := func() uint64 { before := allocated(); DecodePacket(b); return allocated() - before }
		if took := min(measure(), measure(), measure()); took > 256<<10+20*uint64(len(b)) {
			t.Fatalf("%d bytes of input took %d of memory", len(b), took)
		}
		p, err := DecodePacket(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("error %v is not ErrMalformed", err)
			}
			return
		}
		if again := AppendPacket(nil, p); !bytes.Equal(again, b) {
			t.Fatalf("accepted a second form of %+v\n in %x\nout %x", p, b, again)
		}
		if n := PacketSizeMax(p); len(b) > n {
			t.Fatalf("%d bytes, PacketSizeMax says %d", len(b), n)
		}
	})
}

func allocated() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// HasData must be true for every kind whose decoded form aliases the input, or a reader that reuses its buffer would
// overwrite log entries.
func TestHasData(t *testing.T) {
	for _, c := range packets {
		b := AppendPacket(nil, c.p)
		p, err := DecodePacket(b)
		if err != nil {
			t.Fatal(err)
		}
		for i := range b {
			b[i] ^= 0xff
		}
		changed := !reflect.DeepEqual(p, c.p)
		for i := range b {
			b[i] ^= 0xff
		}
		if changed && !HasData(b) {
			t.Errorf("%s aliases its bytes, HasData says no", c.name)
		}
	}
}

func BenchmarkPacket(b *testing.B) {
	es := make([]raft.Entry, 64)
	for i := range es {
		es[i] = raft.Entry{Term: 7, Index: raft.Index(1001 + i), Data: make([]byte, 128)}
	}
	for name, p := range map[string]Packet{
		"append64x128": {1, raft.AppendEntries{
			Term: 7, LeaderID: 1, PrevLogIndex: 1000, PrevLogTerm: 7, Entries: es, LeaderCommit: 990, ReadSeq: 12345,
		}},
		"reply": {1, raft.AppendEntriesReply{Term: 7, Success: true, MatchIndex: 1064, ReadSeq: 12345}},
	} {
		buf := AppendPacket(nil, p)
		b.Run(name+"/encode", func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(buf)))
			for b.Loop() {
				buf = AppendPacket(buf[:0], p)
			}
		})
		b.Run(name+"/decode", func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(buf)))
			for b.Loop() {
				if _, err := DecodePacket(buf); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
