package balsa

import (
	"io"

	"github.com/balsa-raft/balsa/internal/host/restoremethod"
)

// RequireRead calls restore with the snapshot in r. It fails if restore returns nil although it has left more unread
// than a short trailer, or has ignored a read error. Balsa checks every state machine's Restore in this way. Use it in
// a state machine that passes snapshots on to another one.
func RequireRead(r io.Reader, restore func(io.Reader) error) error {
	return restoremethod.RequireRead(r, restore)
}
