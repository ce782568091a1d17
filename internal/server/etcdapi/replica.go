package etcdapi

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
)

// A replica is a learner that serves all clients (ADR 43).

// ReplicaLabel is the balsa.Member.Data of a server that is a replica whenever it does not vote.
const ReplicaLabel = health.ReplicaLabel

// MetadataReplica is a gRPC metadata key. With "true", a MemberAdd request for a learner adds a replica. The header of
// MemberList has the hexadecimal ID of each replica.
const MetadataReplica = "balsa-replica"

// MetadataVoters is a gRPC metadata key. In an empty MemberUpdate request, it has the hexadecimal IDs of the new
// voters, separated by commas. A server that does not know the key rejects such a request.
const MetadataVoters = "balsa-voters"

// RequestedVoters returns the MetadataVoters of an incoming call.
func RequestedVoters(ctx context.Context) (list string, ok bool) {
	values := metadata.ValueFromIncomingContext(ctx, MetadataVoters)
	return strings.Join(values, ","), len(values) > 0
}

// IsReplica reports whether m is a replica now. A labeled voter whose data directory is being replaced is not.
func IsReplica(m node.Member) bool { return m.Learner && !m.Promoting && m.Data == ReplicaLabel }
