package hashicorp

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/balsa-raft/balsa"
)

// hashicorp/raft lets one server bootstrap a configuration of many, because its empty servers vote. Balsa's do not
// until they know the initial members. So until the first election, a server that knows them sends them to the others:
// a JSON array of balsa.Member on a peer stream.

// initialMembersBytesMax bounds that array. A larger one is ignored.
const initialMembersBytesMax = 1 << 20

// sendInitialMembers sends the initial members to the peers. It waits first, or their own calls of BootstrapCluster
// would fail.
func (r *Raft) sendInitialMembers(ctx context.Context, n *node) {
	for sleep(ctx, r.conf.HeartbeatTimeout) {
		status := n.Status()
		if status.LastIndex > 0 || len(status.Members) == 0 {
			return
		}
		for _, c := range n.Connections() {
			if c.Connected {
				sendMembers(ctx, n, c.ID, status.Members)
			}
		}
	}
}

// sendMembers sends the members to one peer. It ignores errors, because the caller retries.
func sendMembers(ctx context.Context, n *node, to balsa.NodeID, members []balsa.Member) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if conn, err := n.Dial(ctx, to); err == nil {
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(dialTimeout))
		json.NewEncoder(conn).Encode(members)
	}
}

// receiveInitialMembers accepts initial members from peers. canBootstrap rejects those that do not match the cluster
// ID.
func (r *Raft) receiveInitialMembers(ctx context.Context, n *node) {
	listener := n.Listener()
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		b := bootstrap{result: make(chan error, 1)}
		conn.SetDeadline(time.Now().Add(dialTimeout))
		if json.NewDecoder(io.LimitReader(conn, initialMembersBytesMax)).Decode(&b.members) == nil {
			send(ctx, r.bootstraps, b)
		}
		conn.Close()
	}
}
