package audit

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// The kinds of calls in Config.AuditCalls.
const (
	// KindAll selects every call except health checks.
	KindAll = "all"
	// KindWrites selects calls that modify the cluster.
	KindWrites = "writes"
	// KindRefusals selects calls that this member rejects.
	KindRefusals = "refusals"
	// KindAdmin selects changes to users, roles and membership, other administrative calls, and exports of all data.
	KindAdmin = "admin"
)

// Kinds returns the valid values of --audit-log-calls.
func Kinds() []string { return []string{KindAll, KindWrites, KindRefusals, KindAdmin} }

// Auditor logs client calls. A nil Auditor logs nothing.
type Auditor struct {
	log                          *Log
	all, writes, rejected, admin bool
	streams                      atomic.Int64 // the last number assigned to a streaming RPC
}

// NewAuditor returns an auditor that writes the given kinds of calls to log, which it owns.
func NewAuditor(log *Log, kinds []string) *Auditor {
	is := func(kind string) bool { return slices.Contains(kinds, kind) }
	return &Auditor{log: log, all: is(KindAll), writes: is(KindWrites), rejected: is(KindRefusals),
		admin: is(KindAdmin)}
}

func (a *Auditor) Close() {
	if a != nil {
		a.log.Close()
	}
}

// Missing returns the number of lines dropped from the log.
func (a *Auditor) Missing() int64 {
	if a == nil {
		return 0
	}
	_, missing := a.log.Lines()
	return missing
}

// Wants reports whether a call is logged.
func (a *Auditor) Wants(method string, request any, outcome Outcome) bool {
	switch {
	case strings.HasPrefix(method, "/grpc.health."):
		return false
	case a.all, a.rejected && outcome == Refused:
		return true
	}
	return a.writes && writes(method, request) || a.admin && administers(method)
}

func writes(method string, request any) bool {
	if r, ok := request.(*pb.TxnRequest); ok && rpcinfo.IsReadOnlyTxn(r) {
		return false
	}
	m := rpcinfo.Methods[method]
	return m != nil && m.Effect != rpcinfo.Reads || administers(method) && !copiesData(method)
}

func copiesData(method string) bool {
	return method == pb.Maintenance_Snapshot_FullMethodName || method == rpcinfo.RecordMethod
}

// administers reports whether a call changes permissions or membership, or copies all data.
func administers(method string) bool {
	service, name := path.Split(method)
	if service == "/etcdserverpb.Auth/" {
		asks := []string{"Authenticate", "AuthStatus", "UserGet", "UserList", "RoleGet", "RoleList"}
		return !slices.Contains(asks, name)
	}
	m := rpcinfo.Methods[method]
	return m != nil && m.Effect == rpcinfo.Administers || copiesData(method)
}

// CallEnded logs a call that has ended.
func (a *Auditor) CallEnded(c *rpcinfo.Call) {
	if a == nil {
		return
	}
	of, _ := c.Ctx.Value(auditedKey{}).(*auditedStream)
	request, started := c.Request, false
	if of != nil {
		started, request = of.ended()
	}
	outcome := outcomeOf(c.Err, of != nil)
	if !a.Wants(c.Method, request, outcome) {
		return
	}
	e := newEntry(c.Ctx, c.Method)
	e.Outcome, e.Took = outcome, max(c.Took, time.Microsecond)
	if outcome != OK {
		e.Code, e.Error = etcdapi.CodeOf(c.Err).String(), status.Convert(c.Err).Message()
	}
	if started {
		e.Event, e.Stream = "end", of.number
	} else {
		describeRequest(&e, request, c.Response)
		describeVoters(c.Ctx, &e, request)
	}
	NoteOf(c.Ctx).complete(&e)
	a.log.Add(&e)
}

// ForwardedCallEnded logs a write that this member has served as a proxy. The origin logs it too, but its disk may be
// stalled.
func (a *Auditor) ForwardedCallEnded(c rpcinfo.Call) {
	if a == nil || !writes(c.Method, c.Request) {
		return
	}
	if origin, _ := rpcinfo.OriginOf(c.Ctx); origin.StepOf != "" { // the keys of the step would reveal the lease
		c.Method, c.Request, NoteOf(c.Ctx).Key = origin.StepOf, nil, origin.StepKey
	}
	a.CallEnded(&c)
}

func newEntry(ctx context.Context, method string) Entry {
	if rpcinfo.Methods[method] != nil { // otherwise /any.Service/Put would be logged as a Put
		method = path.Base(method)
	}
	e := Entry{
		Time: time.Now(), Method: method,
		From: rpcinfo.ClientAddress(ctx), User: authn.UserOf(ctx), Certificate: rpcinfo.ClientCommonName(ctx),
	}
	if origin, ok := rpcinfo.OriginOf(ctx); ok {
		e.ForwardedBy, e.Certificate = etcdapi.HexID(origin.Member), origin.CertificateUser
	}
	return e
}

// outcomeOf classifies a call's result. A streaming RPC that its client cancels has succeeded.
func outcomeOf(err error, streaming bool) Outcome {
	if err == nil {
		return OK
	}
	if errors.Is(err, etcdapi.ErrPasswordForNone) {
		return Refused
	}
	code := etcdapi.CodeOf(err)
	var known rpctypes.EtcdError
	if code == codes.Unknown && errors.As(rpctypes.Error(err), &known) {
		code = known.Code() // locks and elections hide it: see queueError
	}
	switch code {
	case codes.OK:
		return OK
	case codes.Canceled:
		if streaming {
			return OK
		}
		return Failed
	case codes.Unknown, codes.DeadlineExceeded, codes.Aborted, codes.Internal, codes.Unavailable, codes.DataLoss:
		return Failed
	}
	return Refused
}
