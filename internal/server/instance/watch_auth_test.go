package instance

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

// TestNewWatcherAfterRevocation: only the new watcher is rejected, and the old one gets nothing that was revoked.
// etcd's Go client is made to log in again instead.
func TestNewWatcherAfterRevocation(t *testing.T) {
	type outcome struct{ method, request, newWatcher, oldWatcher, inGo string }
	simulateEach(t, map[string]outcome{
		"password":   {"UserChangePassword", `name:"ann" password:"b"`, "invalid auth", "watch again", "watch again"},
		"user":       {"UserDelete", `name:"ann"`, "invalid auth", "watch again", "watch again"},
		"permission": {"UserRevokeRole", `name:"ann" role:"reader"`, "denied", "denied", "denied"},
		"token key":  {"AuthDisable", "", "invalid auth", "PUT a=1", "watch again"},
	}, func(t *testing.T, want outcome) {
		s := start(t, nil)
		c, root, ann := s.withUsers(t)
		other := newWatcher(t, pb.NewWatchClient(s.conn), "token", ann)
		inGo := newWatcher(t, pb.NewWatchClient(s.conn), "token", ann, rpctypes.MetadataClientAPIVersionKey, "3.7")
		create := func(w watcher) string {
			w.create(&pb.WatchCreateRequest{Key: []byte("a")})
			return w.next()
		}
		expectText(t, create(other), "0 @1 created")
		expectText(t, create(inGo), "0 @1 created")
		c.mustCall(want.method, want.request, "token", root)
		c.mustCall("AuthEnable", "", "token", root)
		root = c.login("root", "r")

		rejected := create(other)
		expectText(t, rejected, "-1 @1 created")
		expectText(t, rejected, want.newWatcher)
		expectText(t, create(inGo), want.inGo)
		c.mustCall("Put", `key:"a" value:"1"`, "token", root)
		expectText(t, other.next(), want.oldWatcher)
	})
}

// TestStreamsOfCertificateUser: they need no login, so they survive the start of authentication and a new password.
func TestStreamsOfCertificateUser(t *testing.T) { simulate(t, testStreamsOfCertificateUser) }

func testStreamsOfCertificateUser(t *testing.T) {
	files, client := testcerts.ServerAndClient(t)
	s := start(t, func(c *Config) {
		c.ListenClients = []string{"127.0.0.1:0", "https://127.0.0.1:0"}
		c.ClientTLS, c.ClientCertAuth = files.Accept(), true
	})
	secure := client.Dial("127.0.0.1")
	conn := dial(t, s.Addrs()[1].String(), grpc.WithTransportCredentials(credentials.NewTLS(secure)))
	watch := func(md ...string) watcher {
		w := newWatcher(t, pb.NewWatchClient(conn), md...)
		w.create(&pb.WatchCreateRequest{Key: []byte("a")})
		w.expect("0 @1 created")
		return w
	}
	before, inGo := watch(), watch(rpctypes.MetadataClientAPIVersionKey, "3.7")
	c, root, _ := s.withUsers(t)
	change := func(method, format string) { c.mustCall(method, fmt.Sprintf(format, "client"), "token", root) }
	change("UserAdd", `name:%q password:"a"`)
	change("UserGrantRole", `user:%q role:"reader"`)
	after := watch()
	change("UserChangePassword", `name:%q password:"b"`)
	c.mustCall("Put", `key:"a" value:"1"`, "token", root)
	before.expect("0 @2 PUT a=1")
	after.expect("0 @2 PUT a=1")
	expectText(t, inGo.next(), "watch again")
	change("UserDelete", `name:%q`)
	c.mustCall("Put", `key:"a" value:"2"`, "token", root)
	expectText(t, before.next(), "permission denied")
	expectText(t, after.next(), "permission denied")
}
