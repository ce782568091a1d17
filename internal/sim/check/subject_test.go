package check

import (
	"errors"
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// TestSubject checks that a failure's subject is derived from the arguments of its message.
func TestSubject(t *testing.T) {
	op := &record.Call{Operation: record.Operation{Member: 3, Key: 2, Write: true, Value: 17}}
	for _, test := range []struct {
		args []any
		want string
	}{
		{nil, "{[] [] [] [] []}"},
		{
			[]any{
				raft.NodeID(2), raft.Index(7), raft.Term(3), raft.Index(6), raft.Term(1), raft.NodeID(2), raft.Term(4),
			},
			"{[2] [{7 3} {6 1}] [4] [] []}",
		},
		{[]any{op, raft.Index(9), raft.Index(9), "x", errors.New("x"), 4}, "{[3] [{9 0}] [] [2] [17]}"},
		{
			[]any{errors.New("n2 leads term 4 with entry 7 of term 3, and entry 6 n1 n99999999999999999999")},
			"{[2 1] [{7 3} {6 0}] [4] [] []}",
		},
		{[]any{&cluster.Member{ID: 5}, record.WriteOf(8), raft.NodeID(0)}, "{[5] [] [] [] [8]}"},
		{[]any{brokenHistory(&zone{key: 1, value: 5}, &zone{key: 1, value: 6}, "x")}, "{[] [] [] [1] [5 6]}"},
	} {
		s := record.SubjectOf(test.args)
		if got := fmt.Sprintf("{%v %v %v %v %v}", s.Members, s.Entries, s.Terms, s.Keys, s.Values); got != test.want {
			t.Errorf("%v is about %s, want %s", test.args, got, test.want)
		}
	}
}
