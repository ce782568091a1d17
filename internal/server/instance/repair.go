package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// storeRepair is shared by a server and its node.
type storeRepair struct {
	disk    kv.RepairableDisk     // nil until the store is open
	stopped atomic.Pointer[error] // why the server has closed the node
}

// foundSinceOpen reports whether the store was found to be corrupt after it was opened.
func (r *storeRepair) foundSinceOpen() bool {
	if r.disk == nil {
		return false
	}
	select {
	case <-r.disk.CorruptionFound():
		return true
	default:
		return false
	}
}

// corruption returns how often the store was found to be corrupt, and why it is now, or nil.
func (r *storeRepair) corruption() (count uint64, _ error) {
	count, err := r.disk.Corruption()
	if err == nil {
		return count, nil
	}
	return count, errors.New(strings.TrimPrefix(err.Error(), "disk: "))
}

// Status adds the corruption of the store to that of the node's own files.
func (n storedNode) Status() node.Status {
	st := n.Node.Status()
	count, err := n.repair.corruption()
	st.Corruptions, st.Repair = st.Corruptions+count, cmp.Or(err, st.Repair)
	return st
}

// PublicStatus is Status for package embed.
func (s *Server) PublicStatus() balsa.Status {
	st := s.run.public.Status()
	count, err := s.run.repair.corruption()
	st.Corruptions, st.Repair = st.Corruptions+count, cmp.Or(node.ErrorText(err), st.Repair)
	return st
}

// Err wraps balsa.ErrCorrupt if the node was closed for a repair.
func (n storedNode) Err() error {
	err := n.Node.Err()
	if cause := n.repair.stopped.Load(); cause != nil && errors.Is(err, balsa.ErrClosed) {
		return *cause
	}
	return err
}

// startRepair starts the loops that find and repair corruption of the store.
func (s *Server) startRepair(ctx context.Context) {
	disk := s.run.repair.disk
	s.start(func() { s.stopWhenCorrupt(ctx, disk) })
	s.start(func() { s.rebuildStore(ctx, disk) })
	s.start(func() {
		select {
		case <-s.ready: // until then, the store's directory may have to stay unchanged
			if err := datadir.ClaimStore(s.run.files, s.run.MemberDir); err != nil {
				s.run.Logger.Warn("failed to record the owner of the store", "error", err)
			}
			disk.Scrub(ctx, s.run.ScrubInterval)
		case <-ctx.Done():
		}
	})
}

// stopWhenCorrupt stops the member, so that the next Open replaces the store. If this is the only copy of the keys,
// that Open would fail, so the member keeps running for as long as it can.
func (s *Server) stopWhenCorrupt(ctx context.Context, disk kv.RepairableDisk) {
	select {
	case <-disk.CorruptionFound():
	case <-ctx.Done():
		return
	}
	_, cause := disk.Corruption()
	if s.hasOnlyCopy() {
		s.run.Logger.Error(`cannot repair the store: no other member has the keys. Try "balsa snapshot save" ` +
			`now; if that fails, stop this member and run "balsa data salvage ` + shell.Path(s.run.MemberDir) +
			` FILE"`)
	}
	for s.hasOnlyCopy() && !disk.Stopped() {
		if !s.pause(ctx, time.Second) {
			return
		}
	}
	s.transferLeadership()
	s.stopForRepair(cause)
}

// hasOnlyCopy reports whether the store cannot be recovered from another member, a snapshot or the log.
func (s *Server) hasOnlyCopy() bool {
	st := s.Status()
	return len(st.Members) == 1 && st.FirstIndex > 1
}

func (s *Server) stopForRepair(cause error) {
	cause = fmt.Errorf("%w: %w", balsa.ErrFailed, cause)
	s.run.repair.stopped.Store(&cause)
	s.member.Node.Close() // Server.Close returns the error
}

// pause reports whether the member is still running after d.
func (s *Server) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-s.Done():
	}
	return false
}

const (
	repairService = "balsa.Repair"
	// rebuildPauseMax bounds the backoff between two attempts to rebuild the store.
	rebuildPauseMax = 30 * time.Second
	// rebuildCallTimeout is long because a page of versions may follow millions of compacted ones.
	rebuildCallTimeout = time.Minute
)

// rebuildStore rebuilds a corrupt store from those of the other members, if none of them can send a snapshot.
func (s *Server) rebuildStore(ctx context.Context, disk kv.RepairableDisk) {
	backoff := s.run.ElectionTimeout
	for pause := backoff; s.pause(ctx, pause); {
		_, cause := disk.Corruption()
		if cause == nil || s.run.repair.foundSinceOpen() {
			return
		}
		peers, started := s.rebuildSources(ctx), time.Now()
		if len(peers) == 0 {
			continue
		}
		s.run.Logger.Info("no reachable member has an intact, current store; rebuilding this member's from theirs")
		err := disk.Rebuild(ctx, peers)
		if err == nil {
			s.stopForRepair(fmt.Errorf("the store was rebuilt, and has to be reopened: %w", cause))
			return
		}
		if _, cause = disk.Corruption(); cause != nil && ctx.Err() == nil {
			s.run.Logger.Warn("failed to rebuild the store; will retry. Start all members. If it keeps failing, "+
				condition.RestoreOrRecover().String(), "error", err)
		}
		backoff = min(2*backoff, rebuildPauseMax)
		pause = backoff + time.Since(started)
	}
}

// rebuildSources returns the members that respond, or nothing if one of them has an intact store.
func (s *Server) rebuildSources(ctx context.Context) (peers []func([]byte) ([]byte, error)) {
	st := s.Status()
	for _, m := range st.Members {
		call := func(method string, timeout time.Duration, in, out any) error {
			conn, err := s.peerTransport.Conn(m.ID)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return conn.Invoke(ctx, "/"+repairService+"/"+method, in, out, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		}
		var has wrapperspb.BoolValue
		first := wrapperspb.UInt64(uint64(st.FirstIndex))
		if m.ID == st.ID || call("HasState", s.member.Config.Timeout, first, &has) != nil {
			continue
		}
		if has.Value {
			return nil
		}
		peers = append(peers, func(request []byte) ([]byte, error) {
			var response wrapperspb.BytesValue
			err := call("ReadCorrupt", rebuildCallTimeout, wrapperspb.Bytes(request), &response)
			return response.Value, err
		})
	}
	return peers
}

// repairServiceDesc serves the calls of rebuildSources.
func (s *Server) repairServiceDesc() *grpc.ServiceDesc {
	hasState := func(_ context.Context, first *wrapperspb.UInt64Value) (*wrapperspb.BoolValue, error) {
		st := s.Status()
		intact := st.Repair == nil && s.member.Node.CheckCaughtUp() == nil
		return wrapperspb.Bool(intact && condition.LogContinues(first.Value, uint64(st.AppliedIndex))), nil
	}
	readCorrupt := func(_ context.Context, request *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
		response, err := s.run.repair.disk.ReadCorrupt(request.Value)
		return wrapperspb.Bytes(response), err
	}
	return &grpc.ServiceDesc{ServiceName: repairService, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(repairService, "HasState", hasState),
		etcdapi.UnaryMethod(repairService, "ReadCorrupt", readCorrupt),
	}}
}
