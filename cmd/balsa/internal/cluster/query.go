package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// memberStatus is one member's status, or the error from fetching it.
type memberStatus struct {
	Endpoint string             `json:"Endpoint"`
	Name     string             `json:"Name,omitempty"`
	Status   *pb.StatusResponse `json:"Status,omitempty"`
	// CatchingUp are the hexadecimal IDs of the learners that will be promoted. Pending is what the pending membership
	// change waits for. Both are this member's view.
	CatchingUp []string `json:"CatchingUp,omitempty"`
	Pending    string   `json:"Pending,omitempty"`
	// Level is the highest feature level that this member supports, and LevelInUse the one that it must support: see
	// etcdapi.Brings.
	Level      int `json:"Level,omitempty"`
	LevelInUse int `json:"LevelInUse,omitempty"`
	// See etcdapi.MetadataBackupAge and etcdapi.MetadataBackupError.
	BackupAge   string `json:"BackupAge,omitempty"`
	BackupError string `json:"BackupError,omitempty"`

	Replica *diagnosis.ReplicaState `json:"Replica,omitempty"` // nil unless it is one

	Error     string         `json:"Error,omitempty"`
	Condition condition.Kind `json:"Condition,omitempty"` // the kind of Error, if it has one

	at        target            // the endpoint to query
	member    *pb.Member        // its entry in the member list; nil if there is none
	unstarted bool              // it was added, and has never connected
	failure   diagnosis.Failure // how far the query has come, if Error is set
	detail    condition.Detail  // of Condition
	version   string            // Balsa's; empty for etcd
	warnings  []string          // see etcdapi.MetadataWarnings
	survey    *diagnosis.Survey // nil unless it has sent one
	isNoUser  bool              // the client's certificate or token names no user, and gets no survey
	lag       uint64            // number of entries that were committed some time ago and are not applied yet

	// See locator.
	incarnations  []string      // see dial.MetadataIncarnations
	probe         *probe        // set if a server has responded at an advertised URL that gets no login
	isGiven       bool          // Endpoint is one of --endpoints
	needsLogin    bool          // the query has failed with client.ErrLoginWithheld
	isRerouted    bool          // Endpoint gets no login, so the requests go to one of --endpoints
	sharesURL     bool          // another member advertises the same URL
	urlOutOfReach bool          // its advertised URL does not lead to it from here, which is no fault
	brokenURL     *memberStatus // the failed query of its advertised URL, if that is a fault, and another route works
}

func fetchStatus(ctx context.Context, c *client.Client, m *memberStatus) {
	if m.at.err != nil {
		m.Error = m.at.err.Error()
		return
	}
	err := m.at.client(c).Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		var header metadata.MD
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
		m.Status, m.CatchingUp, m.Pending = r, header.Get(etcdapi.MetadataCatchingUp),
			strings.Join(header.Get(etcdapi.MetadataPending), "; ")
		m.Level, _ = strconv.Atoi(strings.Join(header.Get(etcdapi.MetadataLevel), "")) // etcd sends neither
		m.LevelInUse, _ = strconv.Atoi(strings.Join(header.Get(etcdapi.MetadataLevelInUse), ""))
		m.warnings = header.Get(etcdapi.MetadataWarnings)
		m.incarnations = header.Get(dial.MetadataIncarnations)
		m.failure = callFailure(err)
		m.version = strings.Join(header.Get(etcdapi.MetadataVersion), "")
		m.BackupAge = strings.Join(header.Get(etcdapi.MetadataBackupAge), "")
		m.BackupError = strings.Join(header.Get(etcdapi.MetadataBackupError), "")
		return err
	})
	if err != nil {
		m.fail(err)
	}
}

// fail records the error of a query.
func (m *memberStatus) fail(err error) {
	m.failure = cmp.Or(m.failure, dialFailure(err))
	m.Status, m.Error, m.Condition = nil, reason(err), diagnosis.KindOf(err)
	m.detail, m.needsLogin = condition.DetailOf(err), client.FailedWith(err, client.ErrLoginWithheld)
}

// hasFoundServer reports whether anything has responded to the query, if only with an error.
func (m *memberStatus) hasFoundServer() bool {
	hasFailedAtServer := m.failure.Responded() || m.failure == diagnosis.BadTLS || m.Condition != ""
	return m.Status != nil || hasFailedAtServer
}

// callFailure classifies the error of a request on an established connection.
func callFailure(err error) diagnosis.Failure {
	switch {
	case err == nil:
		return ""
	case etcdapi.IsError(err, rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCUserNotFound,
		rpctypes.ErrGRPCInvalidAuthToken):
		return diagnosis.Denied
	case etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner):
		return diagnosis.Learner
	case status.Code(err) == codes.ResourceExhausted:
		return diagnosis.Throttled
	}
	return diagnosis.Connected
}

func dialFailure(err error) diagnosis.Failure {
	if oserr.Is(err, syscall.ECONNREFUSED) {
		return diagnosis.Refused
	}
	if _, ok := errors.AsType[*dial.TLSError](err); ok {
		return diagnosis.BadTLS
	}
	return ""
}

// reason returns why an endpoint failed, without the endpoint's name.
func reason(err error) string {
	var connect *client.ConnectError
	if errors.As(err, &connect) {
		return connect.Err.Error()
	}
	return err.Error()
}

// A member is lagging if, after lagPolls more polls lagPause apart, it still has not applied what was committed before
// the first one.
const (
	lagPolls = 5
	lagPause = 100 * time.Millisecond
)

// findLagging sets the lag of each member. Under load every member has unapplied entries at any moment, so those that
// are behind are polled again.
func findLagging(ctx context.Context, c *client.Client, all []*memberStatus) {
	var committed uint64
	for _, m := range all {
		committed = max(committed, m.Status.GetRaftIndex())
	}
	lagging := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.Status == nil })
	for poll := 0; ; poll++ {
		lagging = slices.DeleteFunc(lagging, func(m *memberStatus) bool {
			m.lag = committed - min(committed, m.Status.GetRaftAppliedIndex())
			return m.lag == 0
		})
		if len(lagging) == 0 || poll == lagPolls {
			return
		}
		if !wakeup.Sleep(ctx, lagPause) {
			return
		}
		for _, m := range lagging {
			again := &memberStatus{at: m.at}
			if fetchStatus(ctx, c, again); again.Status == nil {
				return
			}
			m.Status = again.Status
		}
	}
}
