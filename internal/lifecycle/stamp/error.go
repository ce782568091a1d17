package stamp

import (
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// RevertedError is the error of a member whose data directory lacks the batch that Peer has seen at Position.
type RevertedError struct {
	Dir          string
	Member, Peer raft.NodeID
	Position     uint64
	Kind         error // host.ErrReplaced, whose own text is about an empty directory
}

// Cause says what has happened. The server adds its own advice.
func (e *RevertedError) Cause() string {
	return fmt.Sprintf("the data directory %s went back in time: it lacks WAL batch %d, which this member reported "+
		"to member %x as durable. It was reverted to a VM snapshot, a volume snapshot or a copy, or its disk has "+
		"lost synced writes. This member may have forgotten votes and acknowledged writes",
		e.Dir, e.Position, uint64(e.Peer))
}

func (e *RevertedError) Error() string {
	return fmt.Sprintf("%s. Put the current directory back, or move this one aside and replace member %x. If the "+
		"other members have no quorum, keep all directories and recover from quorum loss", e.Cause(), uint64(e.Member))
}

func (e *RevertedError) Unwrap() error { return e.Kind }
