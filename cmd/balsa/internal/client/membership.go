package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Change sends one membership change. call passes the option reason on, which receives the details of a rejection.
func (c *Client) Change(ctx context.Context,
	call func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) error) error {
	return c.Call(ctx, false, func(ctx context.Context, conn *grpc.ClientConn) error {
		var trailer metadata.MD
		err := call(ctx, pb.NewClusterClient(conn), grpc.Trailer(&trailer))
		if err == nil {
			return nil
		}
		reason := strings.Join(trailer.Get(etcdapi.MetadataReason), "; ")
		return &ChangeError{Status: status.Convert(err), Reason: reason}
	})
}

// ChangeError is a membership change that was rejected, or whose outcome is unknown.
type ChangeError struct {
	Status *status.Status
	Reason string // detail from the server's trailer; may be empty
}

func (e *ChangeError) Error() string { return e.Status.Message() }

// GRPCStatus lets package status find the status in the error.
func (e *ChangeError) GRPCStatus() *status.Status { return e.Status }

// advice explains the failure. It may be empty.
func (e *ChangeError) advice(unknown bool) string {
	reasonOr := func(fallback string) string {
		if e.Reason == "" {
			return fallback
		}
		return e.Reason
	}
	switch {
	case unknown:
		return `the change may or may not have been applied; check "balsa members" before you retry`
	case etcdapi.IsError(e, rpctypes.ErrGRPCUnhealthy):
		return "membership change rejected: " + reasonOr("the reachable voters would not form a quorum") +
			`. Start those members, or first remove the ones that are permanently lost (see "balsa status"). --force ` +
			`applies the change anyway, and writes then fail until there is a quorum`
	case etcdapi.IsError(e, rpctypes.ErrGRPCMemberNotEnoughStarted):
		if e.leavesNoVoter() {
			return "membership change rejected: " + e.Reason
		}
		return "membership change rejected: " + reasonOr("too few voters would have started") +
			`. Start them first, or remove them with "balsa members remove"; --force applies the change ` +
			`anyway`
	case etcdapi.IsError(e, rpctypes.ErrGRPCLearnerNotReady):
		return "the learner has not caught up yet" + strings.TrimSuffix(" ("+e.Reason+")", " ()") +
			`: try again later; "balsa status" shows its progress`
	case etcdapi.IsError(e, rpctypes.ErrGRPCPeerURLExist):
		return `a member already has that peer URL: see "balsa members"; if it has lost its data directory, use ` +
			`"balsa members replace"`
	case etcdapi.IsError(e, rpctypes.ErrGRPCTooManyLearners):
		return "too many learners: promote or remove one first, or restart the servers with a larger --max-learners"
	case etcdapi.IsError(e, rpctypes.ErrGRPCMemberNotLearner):
		return "this member is already a voter, or will be promoted automatically once it has caught up"
	}
	return e.Reason
}

// MemberList is etcd's member list with Balsa's additions.
type MemberList struct {
	*pb.MemberListResponse
	Leader     uint64   `json:"leader,omitempty"`
	CatchingUp []string `json:"catching_up,omitempty"` // hexadecimal IDs of the learners that will be promoted
	Pending    string   `json:"pending,omitempty"`     // what the pending membership change waits for

	Priorities map[string]uint8 `json:"priorities,omitempty"` // those that are not zero, by hexadecimal ID
	ReplicaReport
}

// ReplicaReport is empty in a cluster without replicas.
type ReplicaReport struct {
	Replicas map[string]*diagnosis.ReplicaState `json:"replicas,omitempty"` // by hexadecimal ID
	Takeover *diagnosis.Takeover                `json:"takeover,omitempty"`
}

// Replica returns nil unless m is a replica.
func (l MemberList) Replica(m *pb.Member) *diagnosis.ReplicaState {
	return l.Replicas[fmt.Sprintf("%x", m.ID)]
}

// Role returns "leader", "voter", "replica", "learner" or "catching up".
func (l MemberList) Role(m *pb.Member) string {
	switch {
	case slices.Contains(l.CatchingUp, fmt.Sprintf("%x", m.ID)):
		return "catching up"
	case l.Replica(m) != nil:
		return "replica"
	case m.IsLearner:
		return "learner"
	case m.ID == l.Leader:
		return "leader"
	}
	return "voter"
}
