package host

import (
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// inputKind is the type of an input.
type inputKind uint8

const (
	inputMessage  inputKind = iota + 1
	inputProposed           // callers have put proposals into Group.proposed
	inputRetry              // a proposal must be retried
	inputRead
	inputPersisted   // the writer has made a save durable
	inputApplied     // the applier has applied entries, or restored a snapshot
	inputRecovered   // the applier has restored a state machine that had lost its state
	inputLoaded      // old entries were read back from the log
	inputUnreachable // the connection to a peer broke, or could not be established
	inputWaiter
	inputChangeAbandoned // the caller has abandoned a membership change
	inputConfigured      // a configuration was applied
	inputIntroduced      // a member has presented its incarnation, which the configuration does not have yet
	inputRejected        // a peer rejects this member because of its data directory
	inputSnapshotted     // the snapshotter has made a snapshot durable
	inputSnapshotSent    // the sender has sent a snapshot to a member, or has given up
	inputStateReceived   // the receiver has a snapshot for a state machine that has lost its state
	inputFailed
	inputJoined // a group was joined while the host is running
	inputLeave  // a group leaves the host
	inputBeat   // a host-level heartbeat has arrived

	inputDigests // another member has sent its digests or its health
	inputProbed  // the writer has probed the disk before a leadership transfer
)

// input is one item in the shard's inbox. Its kind determines which of the fields after the first two are set.
type input struct {
	kind  inputKind
	group *Group // nil for inputUnreachable, and for an inputFailed of the whole host

	from          raft.NodeID // the peer that the input comes from, or is about
	message       raft.Message
	proposal      *Proposal
	read          *sharedRead
	waiter        waiter
	joined        *shardGroup           // inputJoined
	change        *MembersChange        // inputChangeAbandoned
	configuration *raft.ConfigurationAt // inputConfigured
	incarnation   uint64                // inputIntroduced: the incarnation of from
	seq           uint64                // inputPersisted: raft.Save.Seq of the last save that is durable
	applied       raft.Index            // inputApplied, inputRecovered: the applied index
	compact       raft.Index            // inputSnapshotted: the log can be compacted up to this index
	retention     retention             // inputSnapshotted: see shardGroup.compact
	snapshot      *snapshot.Meta        // inputStateReceived
	load          raft.Load             // inputLoaded
	entries       []raft.Entry          // inputLoaded
	err           error                 // inputFailed, inputRejected
}
