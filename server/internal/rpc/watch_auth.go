package rpc

import (
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// watchPermissions has the ranges of a stream's watchers, because a permission may be revoked while they watch.
type watchPermissions struct {
	checked *auth.State                      // the state for which all watchers were authorized
	ranges  map[int64]*pb.WatchCreateRequest // by watcher; empty while authentication is off
}

// ErrWatchReauth ends a stream whose client must authenticate again. On this code etcd's clients resume their watches
// without missing events.
var ErrWatchReauth = status.Error(codes.Unavailable,
	"balsa: the user or password changed, or authentication was enabled: watch again")

// errWatchExpired has the same code, for the same reason.
var errWatchExpired = status.Error(codes.Unavailable, "balsa: invalid auth token: log in and watch again")

// mayWatch returns an error unless the client may create the watcher.
func (w *watchStream) mayWatch(r *pb.WatchCreateRequest) error {
	if w.TokenExpired(w.grpc.Context()) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return w.AuthorizeOperation(w.grpc.Context(), r)
}

// created records the range of a new watcher.
func (w *watchStream) created(id int64, r *pb.WatchCreateRequest) {
	if authn.IdentityOf(w.grpc.Context()) == nil {
		return
	}
	if w.permissions.ranges == nil {
		w.permissions.ranges = map[int64]*pb.WatchCreateRequest{}
	}
	w.permissions.ranges[id] = &pb.WatchCreateRequest{Key: r.Key, RangeEnd: r.RangeEnd}
}

// cancelForbidden cancels the watchers whose user has lost the permission to read their keys, and reports whether
// watcher id is among them. It runs after the events were read: see kv.Store.Auth.
func (w *watchStream) cancelForbidden(id int64) (canceled bool, err error) {
	a := w.Store.Auth()
	if a == w.permissions.checked {
		return false, nil
	}
	w.permissions.checked = a
	if !a.Enabled() {
		return false, nil
	}
	who := authn.IdentityOf(w.grpc.Context())
	if who == nil {
		return false, ErrWatchReauth
	}
	for each, r := range w.permissions.ranges {
		switch err := w.Permits(a, who, rpcinfo.PerMessage, r); {
		case err == nil:
		case err != auth.ErrPermissionDenied:
			return false, ErrWatchReauth
		case w.events.Cancel(each):
			delete(w.permissions.ranges, each)
			canceled = canceled || each == id
			revision, _ := w.Store.Revision()
			response := &pb.WatchResponse{WatchId: each, Canceled: true, CancelReason: etcdapi.ClientError(err).Error()}
			if err := w.send(response, revision); err != nil {
				return false, err
			}
		}
	}
	return canceled, nil
}
