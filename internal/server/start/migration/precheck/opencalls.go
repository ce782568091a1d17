package precheck

import (
	"slices"
	"strings"
)

// OpenCalls are the values of --auth-open-calls that some member serves without a token, although authentication is on.
type OpenCalls struct {
	served   []string
	untested []string // a member has neither served nor rejected these
	reason   string   // why it has not
}

// AddServed records calls that a member has served.
func (o *OpenCalls) AddServed(calls []string) { o.served = union(o.served, calls) }

// AddUntested records calls that a member has neither served nor rejected.
func (o *OpenCalls) AddUntested(calls []string, reason string) {
	o.untested, o.reason = union(o.untested, calls), reason
}

func (o OpenCalls) all() []string { return union(o.served, o.untested) }

// evidence says how certain it is that the calls are open.
func (o OpenCalls) evidence() string {
	if len(o.all()) == len(o.served) {
		return "etcd serves some calls without a token"
	}
	return "etcd may serve some calls without a token over HTTP, which the check could not test (" + o.reason + ")"
}

// checkOpenCalls compares what etcd leaves open with --auth-open-calls. kept is nil if that is not set.
func (r *Report) checkOpenCalls(open OpenCalls, kept []string) {
	if len(open.all()) == 0 {
		return
	}
	if kept == nil {
		r.block("open-calls", "%s. Balsa would reject them, and clients may depend on them: Patroni demotes its "+
			"primary without MemberList and LeaseKeepAlive. To keep them open, add BALSA_AUTH_OPEN_CALLS=%s to the "+
			"environment of each member, or auth-open-calls to its configuration file; etcd ignores both. List only "+
			"the calls that your clients need, or \"none\". Then check again with the member's settings",
			open.evidence(), strings.Join(open.all(), ","))
		return
	}
	closed := slices.DeleteFunc(open.all(), func(call string) bool { return slices.Contains(kept, call) })
	if len(closed) > 0 {
		r.note("open-calls", "--auth-open-calls omits %s: clients will need a valid login and the permission, "+
			"although %s", strings.Join(closed, ","), open.evidence())
	}
	r.note("open-calls", "set --auth-open-calls on every member. Whatever it lists, revoking a lease or listing its "+
		"keys will need a user. Changing alarms or moving the leader will need the root role. A client of the JSON "+
		"API will need a password to access keys, and never acts as the user in a member's certificate")
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
