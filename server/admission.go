package server

import (
	"context"
	"expvar"
	"maps"
	"net/http"
	"net/http/pprof"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// This file decides which calls a member answers, and to whom. The table methods has a row for each method of gRPC.
// mayAnswer and mayCall apply it before each handler. routes has the paths of HTTP/1.
//
// To add a method, write it in the file of its service and add its row here. A server does not start without the row.

// method is a method of gRPC that clients can call: where it is answered, by which members, what it does, and for whom.
type method struct {
	by     answeredBy
	needs  need
	effect effect
	right  right
	// label is what etcd calls the method in metrics of its own: the type in etcd_server_request_duration_seconds, or
	// for a call that lasts the API in etcd_network_server_stream_failures_total. Empty: it is in neither.
	label string
}

// answeredBy says which members answer a method.
type answeredBy int

const (
	// voters: all but learners, as in etcd.
	voters answeredBy = iota + 1
	// anyMember: learners, too.
	anyMember
	// anyIfSerializable: learners answer serializable reads only.
	anyIfSerializable
)

// need says what a member must know, or whom it must ask, before it answers.
type need int

const (
	// nothing: the method is answered at once, in any state.
	nothing need = iota + 1
	// ownView: it is answered from what this member knows. But a client that wants a leader is refused while this
	// member knows of none. The same holds for each need below.
	ownView
	// caughtUp: this member waits until it has all that it served before its last start.
	caughtUp
	// majority: the handler asks the leader, or a majority.
	majority
	// lead: only the leader answers. Any other member says at once that it is not the leader.
	lead
	// byRequest: caughtUp for a serializable request, majority for any other. The handler checks the request first, and
	// then calls ready.
	byRequest
	// throughLog: the handler calls propose, which checks the request first, and then needs a majority.
	throughLog
)

// effect says what a method changes, and so which alarms forbid it: see kv.Store.Refuses.
type effect int

const (
	// reads: nothing is changed, and no alarm forbids it.
	reads effect = iota + 1
	// grows: the store changes, and may grow. Both alarms forbid it, NOSPACE and CORRUPT.
	grows
	// frees: the store changes, and does not grow. CORRUPT forbids it.
	frees
	// governs: members, leader or alarms change. No alarm forbids it: it is how people end alarms.
	governs
)

// right says who may call a method while authentication is on.
type right int

const (
	// everybody: clients that do not say who they are, too.
	everybody right = iota + 1
	// anyUser: clients that have proved who they are.
	anyUser
	// admin: users with the role root.
	admin
	// byMessage: it depends on the request, and for a stream on each message: see permission.
	byMessage
	// inParts: the handler does several things in the name of the user, and each of them needs its own right.
	inParts
)

// methods are all methods that clients can call, by full name. In JSON they can be called below /v3/: see gateway.
var methods = map[string]*method{
	"/etcdserverpb.KV/Range":       {anyIfSerializable, byRequest, reads, byMessage, "Range"},
	"/etcdserverpb.KV/RangeStream": {voters, byRequest, reads, byMessage, ""},
	"/etcdserverpb.KV/Put":         {voters, throughLog, grows, byMessage, "Put"},
	"/etcdserverpb.KV/DeleteRange": {voters, throughLog, frees, byMessage, "DeleteRange"},
	"/etcdserverpb.KV/Txn":         {voters, throughLog, grows, byMessage, "Txn"}, // or byRequest, reads
	"/etcdserverpb.KV/Compact":     {voters, throughLog, frees, admin, "Compaction"},

	"/etcdserverpb.Watch/Watch": {voters, ownView, reads, inParts, "watch"}, // each watcher is caughtUp

	"/etcdserverpb.Lease/LeaseGrant":      {voters, throughLog, grows, anyUser, "LeaseGrant"},
	"/etcdserverpb.Lease/LeaseRevoke":     {voters, throughLog, frees, anyUser, "LeaseRevoke"},
	"/etcdserverpb.Lease/LeaseKeepAlive":  {voters, majority, reads, byMessage, "lease-keepalive"},
	"/etcdserverpb.Lease/LeaseTimeToLive": {voters, majority, reads, byMessage, ""},
	"/etcdserverpb.Lease/LeaseLeases":     {voters, caughtUp, reads, byMessage, ""},

	"/v3lockpb.Lock/Lock":             {voters, majority, grows, inParts, ""},
	"/v3lockpb.Lock/Unlock":           {voters, majority, frees, inParts, ""},
	"/v3electionpb.Election/Campaign": {voters, majority, grows, inParts, ""},
	"/v3electionpb.Election/Proclaim": {voters, majority, grows, inParts, ""},
	"/v3electionpb.Election/Leader":   {voters, majority, reads, inParts, ""},
	"/v3electionpb.Election/Observe":  {voters, majority, reads, inParts, ""},
	"/v3electionpb.Election/Resign":   {voters, majority, frees, inParts, ""},

	"/etcdserverpb.Cluster/MemberList":    {voters, byRequest, reads, anyUser, ""},
	"/etcdserverpb.Cluster/MemberAdd":     {voters, majority, governs, admin, ""},
	"/etcdserverpb.Cluster/MemberRemove":  {voters, majority, governs, admin, ""},
	"/etcdserverpb.Cluster/MemberUpdate":  {voters, majority, governs, admin, ""},
	"/etcdserverpb.Cluster/MemberPromote": {voters, majority, governs, admin, ""},

	"/etcdserverpb.Maintenance/Status":     {anyMember, ownView, reads, anyUser, ""},
	"/etcdserverpb.Maintenance/MoveLeader": {voters, lead, governs, admin, ""},
	"/etcdserverpb.Maintenance/Defragment": {voters, nothing, reads, admin, ""},
	"/etcdserverpb.Maintenance/Alarm":      {voters, majority, governs, byMessage, "Alarm"},
	"/etcdserverpb.Maintenance/Downgrade":  {voters, majority, governs, admin, ""},
	"/etcdserverpb.Maintenance/Hash":       {voters, caughtUp, reads, admin, ""},
	"/etcdserverpb.Maintenance/HashKV":     {voters, caughtUp, reads, admin, ""},
	"/etcdserverpb.Maintenance/Snapshot":   {anyMember, byRequest, reads, admin, ""}, // see awaitNewest

	"/etcdserverpb.Auth/AuthStatus":           {voters, majority, reads, everybody, ""},
	"/etcdserverpb.Auth/AuthEnable":           {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/AuthDisable":          {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/Authenticate":         {voters, majority, reads, everybody, ""},
	"/etcdserverpb.Auth/UserAdd":              {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/UserGet":              {voters, majority, reads, byMessage, ""},
	"/etcdserverpb.Auth/UserList":             {voters, majority, reads, admin, ""},
	"/etcdserverpb.Auth/UserDelete":           {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/UserChangePassword":   {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/UserGrantRole":        {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/UserRevokeRole":       {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/RoleAdd":              {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/RoleGet":              {voters, majority, reads, byMessage, ""},
	"/etcdserverpb.Auth/RoleList":             {voters, majority, reads, admin, ""},
	"/etcdserverpb.Auth/RoleDelete":           {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/RoleGrantPermission":  {voters, throughLog, governs, admin, ""},
	"/etcdserverpb.Auth/RoleRevokePermission": {voters, throughLog, governs, admin, ""},

	"/balsa.usage.Usage/Space":    {anyMember, byRequest, reads, admin, ""}, // always serializable
	"/balsa.usage.Usage/Requests": {anyMember, nothing, reads, admin, ""},
	"/balsa.usage.Usage/Members":  {anyMember, nothing, reads, anyUser, ""},

	"/balsa.usage.Recorder/Record": {anyMember, caughtUp, reads, admin, ""},

	"/grpc.health.v1.Health/Check": {anyMember, nothing, reads, everybody, ""},
	"/grpc.health.v1.Health/List":  {anyMember, nothing, reads, everybody, ""},
	"/grpc.health.v1.Health/Watch": {anyMember, nothing, reads, everybody, ""},
}

// probeRoutes are the paths of the metrics listeners, which often lack TLS and client certificates.
func (s *endpoints) probeRoutes() map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{
		"/health":  get(s.serveHealth),
		"/livez":   get(s.livez().serveAll), // each check has a path, too: see below
		"/readyz":  get(s.readyz().serveAll),
		"/version": get(s.serveVersion), // 0.2.0 documents it here, and /metrics tells the same
		"/metrics": get(s.metrics.handler().ServeHTTP),
	}
	for path, checks := range map[string]healthChecks{"/livez/": s.livez(), "/readyz/": s.readyz()} {
		for _, c := range checks {
			all[path+c.name] = get(healthChecks{c}.serve)
		}
	}
	return all
}

// routes are the HTTP/1 paths of the client listeners, except the calls below /v3/. Every member serves them, in any
// state, and they change nothing. httpOnly are the listeners of Config.ListenClientHTTP.
func (s *endpoints) routes(httpOnly []door) map[string]http.HandlerFunc {
	all := map[string]http.HandlerFunc{
		"/debug/vars": onlyAt(httpOnly, get(expvar.Handler().ServeHTTP)),
	}
	maps.Copy(all, s.probeRoutes())
	if s.options.Pprof {
		maps.Copy(all, map[string]http.HandlerFunc{
			"/debug/pprof/":        onlyAt(httpOnly, pprof.Index),
			"/debug/pprof/cmdline": onlyAt(httpOnly, pprof.Cmdline),
			"/debug/pprof/profile": onlyAt(httpOnly, pprof.Profile),
			"/debug/pprof/symbol":  onlyAt(httpOnly, pprof.Symbol),
			"/debug/pprof/trace":   onlyAt(httpOnly, pprof.Trace),
		})
	}
	return all
}

// mayAnswer returns the error for a call that this member must not answer, or nil. Each handler runs after it. The
// request is nil for calls that last.
func (s *interceptor) mayAnswer(ctx context.Context, m *method, request any) error {
	if !m.byLearner(request) && s.view.learner() {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	switch m.needs {
	case ownView, majority:
		return s.requireLeader(ctx)
	case lead:
		if err := s.requireLeader(ctx); err != nil {
			return err
		}
		if st := s.node.Status(); st.Leader != st.ID {
			return rpctypes.ErrGRPCNotLeader
		}
	case caughtUp:
		return s.ready(ctx, true)
	}
	return nil // nothing, or the handler goes on
}

// byLearner reports whether a learner answers the request.
func (m *method) byLearner(request any) bool {
	r, isRange := request.(*pb.RangeRequest)
	return m.by == anyMember || m.by == anyIfSerializable && isRange && r.Serializable
}
