package server

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/server/audit"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The kinds of calls in Config.AuditCalls.
const (
	// AuditAll: every call, but for questions after this member's health.
	AuditAll = "all"
	// AuditWrites: calls that change something.
	AuditWrites = "writes"
	// AuditRefusals: calls that this member has refused.
	AuditRefusals = "refusals"
	// AuditAdmin: changes of users, roles and members, what else governs the cluster, and copies of all data.
	AuditAdmin = "admin"
)

// AuditKinds returns what Config.AuditCalls may have.
func AuditKinds() []string { return []string{AuditAll, AuditWrites, AuditRefusals, AuditAdmin} }

const auditBytesDefault = 1 << 30

// auditing logs the calls of clients. Nil logs nothing.
type auditing struct {
	log                         *audit.Log
	all, writes, refused, admin bool
	streams                     atomic.Int64 // calls that last, since the start
}

func (c *Config) checkAudit() error {
	for _, kind := range c.AuditCalls {
		if !slices.Contains(AuditKinds(), kind) {
			return fmt.Errorf("server: Config.AuditCalls has %q: choose of %s", kind, strings.Join(AuditKinds(), ", "))
		}
	}
	if c.AuditLogBytes < audit.BytesMin {
		return fmt.Errorf("server: Config.AuditLogBytes is %d, and must be at least %d",
			c.AuditLogBytes, audit.BytesMin)
	}
	return nil
}

// openAudit opens the audit log, if there is to be one.
func (c *Config) openAudit() error {
	if c.AuditLog == "" {
		return nil
	}
	log, err := audit.Open(audit.Config{
		File: c.AuditLog, Bytes: c.AuditLogBytes, Member: hexID(c.ID), Logger: c.Logger,
		Room: c.disk.sparesRoom(c.AuditLog),
	})
	if err != nil {
		// Without %w: a program that looks for the cause would take it for one of the data folder's.
		return fmt.Errorf("server: cannot open the audit log: %v", err)
	}
	c.audit = newAuditing(log, c.AuditCalls)
	return nil
}

// newAuditing returns an auditor that writes the given kinds of calls to log, which it owns.
func newAuditing(log *audit.Log, kinds []string) *auditing {
	is := func(kind string) bool { return slices.Contains(kinds, kind) }
	return &auditing{log: log, all: is(AuditAll), writes: is(AuditWrites), refused: is(AuditRefusals),
		admin: is(AuditAdmin)}
}

func (a *auditing) close() {
	if a != nil {
		a.log.Close()
	}
}

// missing returns how many lines the log lacks.
func (a *auditing) missing() int64 {
	if a == nil {
		return 0
	}
	_, missing := a.log.Lines()
	return missing
}

var errAuditRoom = errors.New("the rest of the disk is for this member's data")

// sparesRoom returns what tells the audit log whether it may write. If it is on the disk of the member's data, it must
// not be what brings on the alarm NOSPACE.
func (d *disk) sparesRoom(file string) func(int64) error {
	return func(bytes int64) error {
		own := d.room()
		if !own.known {
			return nil
		}
		there, err := d.measure(filepath.Dir(file))
		if err == nil && there.total == own.total && there.free-bytes < own.needs-own.passing+own.reserve() {
			return errAuditRoom
		}
		return nil
	}
}

// wants reports whether a call is logged.
func (a *auditing) wants(method string, request any, outcome audit.Outcome) bool {
	switch {
	case strings.HasPrefix(method, "/grpc.health."):
		return false
	case a.all, a.refused && outcome == audit.Refused:
		return true
	}
	return a.writes && writes(method, request) || a.admin && administers(method)
}

func writes(method string, request any) bool {
	if r, ok := request.(*pb.TxnRequest); ok && onlyReads(r) {
		return false
	}
	m := methods[method]
	return m != nil && m.effect != reads || administers(method) && !copiesData(method)
}

func copiesData(method string) bool {
	return method == pb.Maintenance_Snapshot_FullMethodName || method == recordMethod
}

// administers reports whether a call changes who may do what, or who the members are, or copies all data.
func administers(method string) bool {
	service, name := path.Split(method)
	if service == "/etcdserverpb.Auth/" {
		asks := []string{"Authenticate", "AuthStatus", "UserGet", "UserList", "RoleGet", "RoleList"}
		return !slices.Contains(asks, name)
	}
	m := methods[method]
	return m != nil && m.effect == governs || copiesData(method)
}

// ended logs a call that has ended.
func (a *auditing) ended(c *call) {
	if a == nil {
		return
	}
	of, _ := c.ctx.Value(auditedKey{}).(*auditedStream)
	request, begun := c.request, false
	if of != nil {
		begun, request = of.ended()
	}
	outcome := outcomeOf(c.err, of != nil)
	if !a.wants(c.method, request, outcome) {
		return
	}
	e := newEntry(c.ctx, c.method)
	e.Outcome, e.Took = outcome, max(c.took, time.Microsecond)
	if outcome != audit.OK {
		e.Code, e.Error = codeOf(c.err).String(), status.Convert(c.err).Message()
	}
	if begun {
		e.Event, e.Stream = "end", of.number
	} else {
		describeRequest(&e, request, c.response)
	}
	auditNoteOf(c.ctx).complete(&e)
	a.log.Add(&e)
}

func newEntry(ctx context.Context, method string) audit.Entry {
	if methods[method] != nil { // otherwise /any.Service/Put would pass for a put
		method = path.Base(method)
	}
	return audit.Entry{
		Time: time.Now(), Method: method,
		From: callerAddress(ctx), User: userOf(ctx), Certificate: callerCertificate(ctx),
	}
}

// outcomeOf says what became of a call. One that lasts ends well when its client ends it.
func outcomeOf(err error, lasts bool) audit.Outcome {
	if err == nil {
		return audit.OK
	}
	if errors.Is(err, errPasswordForNone) {
		return audit.Refused
	}
	code := codeOf(err)
	var known rpctypes.EtcdError
	if code == codes.Unknown && errors.As(rpctypes.Error(err), &known) {
		code = known.Code() // locks and elections hide it: see queueError
	}
	switch code {
	case codes.OK:
		return audit.OK
	case codes.Canceled:
		if lasts {
			return audit.OK
		}
		return audit.Failed
	case codes.Unknown, codes.DeadlineExceeded, codes.Aborted, codes.Internal, codes.Unavailable, codes.DataLoss:
		return audit.Failed
	}
	return audit.Refused
}
