package client

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/endpoint"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

// ChangeError says why the members were not changed, or why that is not certain.
type ChangeError struct {
	Status *status.Status
	Reason string // what the server has said beyond the status; it may be empty
}

func (e *ChangeError) Error() string { return e.Status.Message() }

// GRPCStatus lets package status find the status in the error.
func (e *ChangeError) GRPCStatus() *status.Status { return e.Status }

// text says what was refused, why, and what to do.
func (e *ChangeError) text(message string, unknown bool) string {
	why := func(otherwise string) string {
		if e.Reason == "" {
			return otherwise
		}
		return e.Reason
	}
	switch {
	case unknown:
		return message + `: the change may or may not be made; look with "balsa members" before you try again`
	case IsMessage(message, rpctypes.ErrGRPCUnhealthy):
		return "the members are not changed: " + why("the voters that are heard from would be no majority") +
			`. Start those members, or remove first the ones that are lost for good ("balsa status" shows which ` +
			`answer). With --force it is done all the same, and nothing can be written until there is a majority`
	case IsMessage(message, rpctypes.ErrGRPCMemberNotEnoughStarted):
		if e.Reason != "" && !strings.Contains(e.Reason, "not started") {
			return "the members are not changed: " + e.Reason
		}
		return "the members are not changed: " + why("too few of the voters would have started") +
			`. Start those first, or remove them with "balsa members remove"; with --force it is done all the same`
	case IsMessage(message, rpctypes.ErrGRPCLearnerNotReady):
		return "the learner has not caught up yet" + strings.TrimSuffix(" ("+e.Reason+")", " ()") +
			`: try again later; "balsa status" shows how far it is`
	case IsMessage(message, rpctypes.ErrGRPCPeerURLExist):
		return `a member is reached at that URL already: "balsa members" shows which; if its data folder was lost, ` +
			`"balsa members replace" puts a new one in its place`
	case IsMessage(message, rpctypes.ErrGRPCTooManyLearners):
		return "there are as many learners as there may be: promote or remove one first, or start the servers with a " +
			"larger --max-learners"
	case IsMessage(message, rpctypes.ErrGRPCMemberNotLearner):
		return "this member is a voter already, or becomes one by itself as soon as it has caught up"
	}
	return message + strings.TrimSuffix(": "+e.Reason, ": ")
}

// MemberList is etcd's list of the members, with what that does not say.
type MemberList struct {
	*pb.MemberListResponse
	Leader     uint64   `json:"leader,omitempty"`
	CatchingUp []string `json:"catching_up,omitempty"` // IDs of the learners that are to become voters, in hexadecimal
	Pending    string   `json:"pending,omitempty"`     // what the change of the members that is under way waits for
}

// Role returns the part that a member has in the cluster.
func (l MemberList) Role(m *pb.Member) string {
	switch {
	case slices.Contains(l.CatchingUp, fmt.Sprintf("%x", m.ID)):
		return "catching up"
	case m.IsLearner:
		return "learner"
	case m.ID == l.Leader:
		return "leader"
	}
	return "voter"
}

// ParsePeerURLs parses URLs of members, with commas between them.
func ParsePeerURLs(value string) (urls []string, err error) {
	for _, s := range strings.Split(value, ",") {
		u, err := endpoint.PeerURL(s)
		if err != nil {
			return nil, fmt.Errorf("contains %w", err)
		}
		if !slices.Contains(urls, u) {
			urls = append(urls, u)
		}
	}
	return urls, nil
}
