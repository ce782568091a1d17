package persist

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// Restore calls fsm.Restore. It also fails if that leaves state unread, or takes a read error for the end.
func Restore(fsm raft.FSM, snapshot io.Reader) error {
	return balsa.RequireRead(snapshot, func(r io.Reader) error { return fsm.Restore(io.NopCloser(r)) })
}
