package session

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func of(id raft.Index, serial, wanted uint64) Tag { return Tag{id, serial, wanted} }

// TestSessionTable compares the table with a reference model in random runs, and checks that it can be encoded and
// decoded at any point.
func TestSessionTable(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		limits := Limits{
			SessionsMax: 1 + r.Uint32N(4), OpenMax: 1 + r.Uint32N(4),
			ResponsesMax: 4 + r.Uint32N(8), ResponseBytesMax: uint64(r.IntN(500)),
		}
		table, plain := NewTable(), plainTable{limits: limits}
		for i := raft.Index(1); i <= 200; i++ {
			if r.IntN(10) == 0 || len(plain.sessions) == 0 {
				table.Register(i, limits)
				plain.Register(i)
				continue
			}
			c := of(raft.Index(1+r.IntN(int(i))), uint64(r.IntN(12)), uint64(r.IntN(3)))
			if r.IntN(10) > 0 {
				s := plain.sessions[r.IntN(len(plain.sessions))]
				c.Session, c.Wanted = s.id, s.wanted+uint64(r.IntN(10)/8)
				c.Serial = c.Wanted + uint64(r.IntN(5))
			}
			want := plain.Admit(i, c)
			got, a := table.Admit(i, c)
			if got != want || got == Duplicate && a.index != plain.at(c) {
				t.Fatalf("seed %d: entry %d, %+v: %v, want %v", seed, i, c, got, want)
			}
			if got == Apply {
				if r.IntN(4) > 0 {
					a.Keep(bytes.Repeat([]byte{1}, r.IntN(60)))
				}
				table.Store(a)
			}
			table.check(t)
			if r.IntN(20) == 0 {
				b := table.Pin().Encode()
				section, err := Read(bytes.NewReader(b))
				if err != nil {
					t.Fatal(err)
				}
				if table, err = Decode(section); err != nil {
					t.Fatal(err)
				}
				if again := table.Pin().Encode(); !bytes.Equal(again, b) {
					t.Fatalf("seed %d: %x is read back as %x", seed, b, again)
				}
			}
		}
	}
}

// check compares the table's counters with its contents.
func (t *Table) check(test *testing.T) {
	test.Helper()
	n, responses, size := 0, 0, uint64(0)
	for s := t.oldest; s != nil; s = s.newer {
		if t.byID[s.id] != s || s.newer == nil && t.newest != s {
			test.Fatalf("session %d is not where it should be", s.id)
		}
		n++
		responses += len(s.responses)
		for _, a := range s.responses {
			size += uint64(len(a.bytes))
		}
	}
	if n != len(t.byID) || responses != t.responses || size != t.bytes || size > t.limits.ResponseBytesMax {
		test.Fatalf("%d sessions, %d responses, %d bytes; the counters are %d, %d and %d",
			n, responses, size, len(t.byID), t.responses, t.bytes)
	}
}

// plainTable is the reference model: it searches where Table keeps counters.
type plainTable struct {
	limits   Limits
	sessions []*plainSession // least recently used first
}

type plainSession struct {
	id      raft.Index
	wanted  uint64
	applied map[uint64]raft.Index
}

func (p *plainTable) find(id raft.Index) int {
	return slices.IndexFunc(p.sessions, func(s *plainSession) bool { return s.id == id })
}

func (p *plainTable) at(c Tag) raft.Index {
	return p.sessions[p.find(c.Session)].applied[c.Serial]
}

func (p *plainTable) responses() (n int) {
	for _, s := range p.sessions {
		n += len(s.applied)
	}
	return n
}

func (p *plainTable) Register(i raft.Index) {
	p.sessions = append(p.sessions, &plainSession{id: i, applied: map[uint64]raft.Index{}})
	for len(p.sessions) > int(p.limits.SessionsMax) {
		p.sessions = p.sessions[1:]
	}
}

func (p *plainTable) Admit(i raft.Index, c Tag) Verdict {
	n := p.find(c.Session)
	if n < 0 {
		return Expired
	}
	s := p.sessions[n]
	p.sessions = append(slices.Delete(p.sessions, n, n+1), s)
	s.wanted = max(s.wanted, c.Wanted)
	for serial := range s.applied {
		if serial < s.wanted {
			delete(s.applied, serial)
		}
	}
	_, known := s.applied[c.Serial]
	switch {
	case c.Serial < s.wanted:
		return Released
	case known:
		return Duplicate
	case c.Serial >= s.wanted+uint64(p.limits.OpenMax):
		return WindowFull
	}
	s.applied[c.Serial] = i
	for p.responses() > int(p.limits.ResponsesMax) && p.sessions[0] != s {
		p.sessions = p.sessions[1:]
	}
	return Apply
}

// FuzzDecodeSessions: no input causes a panic, or an allocation beyond what its size justifies. Valid input
// round-trips.
func FuzzDecodeSessions(f *testing.F) {
	limits := Limits{}.WithDefaults()
	table := NewTable()
	f.Add(table.Pin().Encode()[TableHeadBytes:])
	table.Register(2, limits)
	table.Register(300, limits)
	for i := range raft.Index(3) {
		_, a := table.Admit(301+i, of(300, uint64(5+i), 5))
		a.Keep([]byte("answer"))
		table.Store(a)
	}
	f.Add(table.Pin().Encode()[TableHeadBytes:])
	f.Add([]byte("000\x800\x0200\x00\xac00\x030\xad0\x01\x0600000"))
	f.Fuzz(func(t *testing.T, b []byte) {
		table, err := Decode(b)
		if err != nil {
			return
		}
		if again := table.Pin().Encode()[TableHeadBytes:]; !bytes.Equal(again, b) {
			t.Errorf("%x is read as %x", b, again)
		}
	})
}

// TestSameSessions: tables are compared except for lost responses.
func TestSameSessions(t *testing.T) {
	table := func(wanted uint64, responses ...func(*Response)) []byte {
		s := NewTable()
		s.Register(1, Limits{}.WithDefaults())
		for i, response := range responses {
			_, a := s.Admit(raft.Index(2+i), of(1, wanted+uint64(i), wanted))
			response(a)
			s.Store(a)
		}
		return s.Pin().Encode()[TableHeadBytes:]
	}
	keep := func(b string) func(*Response) { return func(a *Response) { a.Keep([]byte(b)) } }
	none, lost := func(*Response) {}, (*Response).Lose
	for name, c := range map[string]struct {
		other []byte
		want  bool
	}{
		"itself":           {table(1, keep("a"), keep("b")), true},
		"one is lost":      {table(1, lost, keep("b")), true},
		"both are lost":    {table(1, lost, lost), true},
		"another response": {table(1, keep("a"), keep("c")), false},
		"lost, another":    {table(1, lost, keep("c")), false},
		"no response":      {table(1, none, keep("b")), false},
		"fewer":            {table(1, keep("a")), false},
		"other numbers":    {table(2, keep("a"), keep("b")), false},
		"no sessions":      {new(Table).Pin().Encode()[TableHeadBytes:], false},
		"corrupt":          {[]byte{1}, false},
	} {
		if got := Equal(table(1, keep("a"), keep("b")), c.other); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestResponsesAreFreedOnRelease: clients that release each response with their next command leak no memory.
func TestResponsesAreFreedOnRelease(t *testing.T) {
	table := NewTable()
	table.Register(1, Limits{}.WithDefaults())
	for i := range uint64(1000) {
		_, a := table.Admit(raft.Index(2+i), of(1, 1+i, 1+i))
		a.Keep([]byte("a"))
		table.Store(a)
	}
	if n := len(table.order); n > 100 {
		t.Errorf("one response is wanted, and %d are kept", n)
	}
}

// TestBadSessionTables: a table that is invalid, or has a newer format, is rejected with a reason. A member that
// started with part of it would reapply commands that the others deduplicate.
func TestBadSessionTables(t *testing.T) {
	good := []uint64{9, 4, 5, 600, 1, 3, 1, 2, 0, 4, 0, 1, 5, 0} // session 3 with two responses
	for _, test := range []struct {
		name    string
		numbers []uint64
		want    string
	}{
		{"good", good, ""},
		{"more sessions than the limit", []uint64{1, 4, 5, 600, 2, 3, 1, 0, 4, 1, 0},
			"2 sessions exceed the limit of 1"},
		{"a session 0", []uint64{9, 4, 5, 600, 1, 0, 1, 0}, "invalid or duplicate session 0"},
		{"a session twice", []uint64{9, 4, 5, 600, 2, 3, 1, 0, 3, 1, 0}, "invalid or duplicate session 3"},
		{"a response of no entry", []uint64{9, 4, 5, 600, 1, 3, 1, 1, 0, 0, 0}, "response 1 at entry 0"},
		{"a response twice", []uint64{9, 4, 5, 600, 1, 3, 1, 2, 0, 4, 0, 0, 5, 0}, "response 1 at entry 5 follows 1"},
		{"a response of a newer version", []uint64{9, 4, 5, 600, 1, 3, 1, 1, 0, 4, 9}, "has state 9"},
		{"a truncated response", []uint64{9, 4, 5, 600, 1, 3, 1, 1, 0, 300}, "response 1 ends before its state"},
		{"with a version of commands", append(slices.Clone(good), 300), ""},
		{"more than a table", append(slices.Clone(good), 0), "1 trailing bytes"},
		{"more than a version", append(slices.Clone(good), 2, 2), "1 trailing bytes"},
	} {
		var b []byte
		for _, n := range test.numbers {
			b = binary.AppendUvarint(b, n)
		}
		_, err := Decode(b)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}

	table := NewTable()
	section := table.Pin().Encode()
	for _, test := range []struct {
		name   string
		change func(b []byte) []byte
		want   string
	}{
		{"good", func(b []byte) []byte { return b }, ""},
		{"cut in its head", func(b []byte) []byte { return b[:TableHeadBytes-1] }, "EOF"},
		{"cut behind its head", func(b []byte) []byte { return b[:TableHeadBytes+1] }, "after 1 of 5 bytes"},
		{"something else", func(b []byte) []byte { b[0]++; return b }, "is missing"},
		{"of a newer version", func(b []byte) []byte { b[len(Magic)] = 3; return b }, "format 3"},
		{"of no possible length", func(b []byte) []byte { b[TableHeadBytes-1] = 0xff; return b }, "bytes"},
	} {
		_, err := Read(bytes.NewReader(test.change(slices.Clone(section))))
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}
