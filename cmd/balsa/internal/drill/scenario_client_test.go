package drill

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// caller is a client in a scenario.
type caller struct {
	*pinnedClient
	run              *scenarioRun
	member           int
	user             string // empty without passwords
	token            atomic.Pointer[string]
	lease, lockLease int64 // only the first is short, and is renewed
	watchers         []*watcher
}

func (d *drill) newCaller(r *scenarioRun, member int, hasPassword bool) *caller {
	h := d.members[member]
	c := &caller{pinnedClient: &pinnedClient{workload: r.workload, host: h}, run: r, member: member}
	c.leaseLost = func(why string) { c.noteFailure("lease", why) }
	if hasPassword {
		c.user = h.name
	}
	ctx, env := context.Background(), platform.Env{Network: d.network.Host(d.laptop.ip)}
	address := strings.TrimPrefix(h.clientURL(), "http://")
	conn, err := dial.Dialer{Timeout: tick, Env: env}.Endpoint(ctx, address, grpc.WithPerRPCCredentials(c))
	must(err)
	c.conn = conn
	must(c.logIn(ctx))
	c.lease, c.lockLease = c.mustGrant(leaseTTL), c.mustGrant(time.Hour)
	c.renewed.Store(new(time.Now()))
	return c
}

func (c *caller) mustGrant(ttl time.Duration) int64 {
	r, err := c.grant(ttl).do(context.Background())
	must(err)
	return r.(*pb.LeaseGrantResponse).ID
}

// enablePasswords adds a user for each member's client.
func (d *drill) enablePasswords() {
	for _, user := range []string{"root", "n1", "n2", "n3"} {
		d.command("user", "add", user+":"+rootPassword)
		d.command("user", "grant-role", user, "root")
	}
	d.command("auth", "enable")
}

func (c *caller) logIn(ctx context.Context) error {
	if c.user == "" {
		return nil
	}
	r, err := pb.NewAuthClient(c.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: c.user, Password: rootPassword})
	if err == nil {
		c.token.Store(&r.Token)
	}
	return err
}

func (c *caller) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if token := c.token.Load(); token != nil {
		return map[string]string{rpctypes.TokenFieldNameGRPC: *token}, nil
	}
	return nil, nil
}

func (c *caller) RequireTransportSecurity() bool { return false }

// note records the first result with a name. The name must be the same in both runs.
func (c *caller) note(name string, r result) {
	name = fmt.Sprintf("%s, %s", c.host, name)
	r.Ended = time.Since(c.run.started)
	c.run.reportMu.Lock()
	defer c.run.reportMu.Unlock()
	if _, has := c.run.report.Results[name]; !has {
		c.run.report.Results[name] = r
	}
}

// noteFailure is for leases and streams, which have no result if they work.
func (c *caller) noteFailure(name, why string) { c.note(name, result{Kind: name, Error: why}) }
