// Package replica says which members are replicas: learners that serve all clients (ADR 43).
package replica

import "github.com/balsa-raft/balsa"

// Label is the balsa.Member.Data of a server that is a replica whenever it does not vote.
const Label = "replica"

// Metadata is a gRPC metadata key. With "true", a MemberAdd request for a learner adds a replica. The header of
// MemberList has the hexadecimal ID of each replica.
const Metadata = "balsa-replica"

// Is reports whether m is a replica now. It stays one until its promotion takes effect.
func Is(m balsa.Member) bool { return m.Learner && m.Data == Label }
