package instance

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	denied  = "PermissionDenied: etcdserver: permission denied"
	unknown = "InvalidArgument: etcdserver: user name is empty"
	old     = "Unauthenticated: etcdserver: invalid auth token"
)

// mustCall makes a call that must succeed.
func (c caller) mustCall(method, request string, md ...string) string {
	c.t.Helper()
	got := c.call(method, request, md...)
	if got != "" && !strings.HasPrefix(got, "header:") {
		c.t.Fatalf("%s %s: %s", method, request, got)
	}
	return got
}

// withUsers enables authentication, with the users root and ann, who may read [a, m).
func (s *testServer) withUsers(t *testing.T) (c caller, root, ann string) {
	t.Helper()
	c = caller{t, s.conn}
	c.mustCall("UserAdd", `name:"root" password:"r"`)
	c.mustCall("RoleAdd", `name:"root"`)
	c.mustCall("UserGrantRole", `user:"root" role:"root"`)
	c.mustCall("UserAdd", `name:"ann" password:"a"`)
	c.mustCall("RoleAdd", `name:"reader"`)
	c.mustCall("RoleGrantPermission", `name:"reader" perm:{key:"a" range_end:"m"}`)
	c.mustCall("UserGrantRole", `user:"ann" role:"reader"`)
	c.mustCall("AuthEnable", "")
	return c, c.login("root", "r"), c.login("ann", "a")
}

func (c caller) login(user, password string) (token string) {
	c.t.Helper()
	r, err := pb.NewAuthClient(c.conn).Authenticate(c.t.Context(),
		&pb.AuthenticateRequest{Name: user, Password: password})
	if err != nil {
		c.t.Fatal(err)
	}
	return r.Token
}

// TestUsersAtEveryMember: a token is valid at every member, and granting or revoking a permission takes effect there
// immediately.
func TestUsersAtEveryMember(t *testing.T) { simulate(t, testUsersAtEveryMember) }

func testUsersAtEveryMember(t *testing.T) {
	first := startInitialMember(t, nil)
	servers := []*testServer{first, first.join(t, false), first.join(t, false)}
	_, root, ann := servers[0].withUsers(t)
	at := func(i int) caller { return caller{t, servers[i%3].conn} }
	for i := range 60 {
		at(i).mustCall("RoleRevokePermission", `role:"reader" key:"a" range_end:"m"`, "token", root)
		if got := at(i+1).call("Range", `key:"a"`, "token", ann); got != denied {
			t.Fatalf("a revoked permission: %s", got)
		}
		at(i).mustCall("RoleGrantPermission", `name:"reader" perm:{key:"a" range_end:"m"}`, "token", root)
		at(i+2).mustCall("Range", `key:"a"`, "token", ann)
		at(i).mustCall("UserChangePassword", `name:"ann" password:"a"`, "token", root)
		if got := at(i+1).call("Range", `key:"a"`, "token", ann); got != old {
			t.Fatalf("a token from before the password was changed: %s", got)
		}
		ann = at(i+2).login("ann", "a")
	}
}

// TestUsersAfterRestart: right after a restart, permissions and tokens are still valid.
func TestUsersAfterRestart(t *testing.T) { simulate(t, testUsersAfterRestart) }

func testUsersAfterRestart(t *testing.T) {
	config := testConfig(t)
	first := open(t, config)
	<-first.Ready()
	_, root, ann := first.withUsers(t)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second := open(t, config)
	<-second.Ready()
	c := caller{t, second.conn}
	c.mustCall("Range", `key:"a"`, "token", ann)
	c.mustCall("Range", `key:"a"`, "token", c.login("ann", "a"))
	c.mustCall("Put", `key:"a"`, "token", root)
	if got := c.call("Put", `key:"a"`, "token", ann); got != denied {
		t.Error(got)
	}
	if got := c.call("Range", `key:"a"`); got != unknown {
		t.Error(got)
	}
	c.mustCall("AuthDisable", "", "token", root)
	c.mustCall("AuthEnable", "")
	if got := c.call("Range", `key:"a"`, "token", ann); got != old {
		t.Errorf("a token from before authentication was turned off: %s", got)
	}
}

// TestUsersOverHTTP: a token is accepted in the Authorization header, with or without "Bearer".
func TestUsersOverHTTP(t *testing.T) { simulate(t, testUsersOverHTTP) }

func testUsersOverHTTP(t *testing.T) {
	s := start(t, nil)
	s.withUsers(t)
	_, resp := post(t, s.address(), "/v3/auth/authenticate", `{"name":"ann","password":"a"}`)
	_, token, _ := strings.Cut(resp, `"token":"`)
	token, _, _ = strings.Cut(token, `"`)
	for header, want := range map[string]int{
		token: http.StatusOK, "Bearer " + token: http.StatusOK, "": http.StatusBadRequest, "x": http.StatusUnauthorized,
	} {
		body := fmt.Sprintf(`{"key":%q}`, base64.StdEncoding.EncodeToString([]byte("a")))
		r, err := http.NewRequest(http.MethodPost, "http://"+s.address()+"/v3/kv/range", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if header != "" {
			r.Header.Set("Authorization", header)
		}
		got, err := httpClient(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(got.Body)
		got.Body.Close()
		if got.StatusCode != want {
			t.Errorf("Authorization %q: %d, want %d: %s", header, got.StatusCode, want, text)
		}
	}
}

// watch opens a watch with a token, and returns its first response.
func (c caller) watch(request, token string) (pb.Watch_WatchClient, *pb.WatchResponse) {
	c.t.Helper()
	ctx := c.t.Context()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	stream, err := pb.NewWatchClient(c.conn).Watch(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	return stream, c.create(stream, request)
}

func (c caller) create(stream pb.Watch_WatchClient, key string) *pb.WatchResponse {
	c.t.Helper()
	r := &pb.WatchCreateRequest{Key: []byte(key)}
	if err := stream.Send(&pb.WatchRequest{
		RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}); err != nil {
		c.t.Fatal(err)
	}
	got, err := stream.Recv()
	if err != nil {
		c.t.Fatal(err)
	}
	return got
}

// TestWatchLosesItsRight: a watcher is canceled before it delivers anything that was written after its user lost the
// permission. The stream's other watchers continue.
func TestWatchLosesItsRight(t *testing.T) { simulate(t, testWatchLosesItsRight) }

func testWatchLosesItsRight(t *testing.T) {
	s := start(t, nil)
	c, root, ann := s.withUsers(t)
	c.mustCall("RoleGrantPermission", `name:"reader" perm:{key:"z"}`, "token", root)
	stream, lost := c.watch("a", ann)
	kept := c.create(stream, "z")
	if !lost.Created || lost.Canceled || !kept.Created || kept.Canceled {
		t.Fatal(lost, kept)
	}
	c.mustCall("RoleRevokePermission", `role:"reader" key:"a" range_end:"m"`, "token", root)
	c.mustCall("Put", `key:"a" value:"secret"`, "token", root)
	c.mustCall("Put", `key:"z"`, "token", root)
	for _, want := range []string{
		`watch_id:0 canceled:true "rpc error: code = PermissionDenied desc = etcdserver: permission denied"`,
		`watch_id:1 events:z`,
	} {
		r, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("watch_id:%d", r.WatchId)
		if r.Canceled {
			got += fmt.Sprintf(" canceled:true %q", r.CancelReason)
		}
		for _, e := range r.Events {
			got += " events:" + string(e.Kv.Key)
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// TestWatchFromBeforeUsers: a watch that started while authentication was off ends with a code that makes clients
// resume it, this time with credentials.
func TestWatchFromBeforeUsers(t *testing.T) { simulate(t, testWatchFromBeforeUsers) }

func testWatchFromBeforeUsers(t *testing.T) {
	s := start(t, nil)
	stream, _ := caller{t, s.conn}.watch("a", "")
	c, root, _ := s.withUsers(t)
	c.mustCall("Put", `key:"a" value:"secret"`, "token", root)
	if r, err := stream.Recv(); status.Convert(err).Message() != status.Convert(etcdapi.ErrWatchReauth).Message() {
		t.Errorf("%v %v", r, err)
	}
}

// delayPuts blocks puts before they are proposed.
func (s *testServer) delayPuts(
	arrived, resume chan struct{},
) func(context.Context, kv.Command) (node.Result[kv.Response], error) {
	return func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		if c.Put != nil {
			close(arrived)
			<-resume
		}
		return s.node.Node.Propose(ctx, c)
	}
}

// TestWriteOfLostRight: a write that was in flight when its permission was revoked is not applied.
func TestWriteOfLostRight(t *testing.T) { simulate(t, testWriteOfLostRight) }

func testWriteOfLostRight(t *testing.T) {
	s := start(t, nil)
	c, root, _ := s.withUsers(t)
	c.mustCall("RoleGrantPermission", `name:"reader" perm:{key:"k" permType:WRITE}`, "token", root)
	ann := c.login("ann", "a")
	arrived, resume := make(chan struct{}), make(chan struct{})
	f := s.delayPuts(arrived, resume)
	s.node.propose.Store(&f)
	resp := make(chan string, 1)
	go func() { resp <- c.call("Put", `key:"k"`, "token", ann) }()
	<-arrived
	c.mustCall("RoleRevokePermission", `role:"reader" key:"k"`, "token", root)
	close(resume)
	if got := <-resp; got != denied {
		t.Errorf("%s", got)
	}
	if got := c.mustCall("Range", `key:"k" count_only:true`, "token", root); strings.Contains(got, "count") {
		t.Errorf("the key was written: %s", got)
	}
}

// TestSlowPasswords: reads and writes continue while the maximum number of passwords is being checked.
func TestSlowPasswords(t *testing.T) { simulate(t, testSlowPasswords) }

func testSlowPasswords(t *testing.T) {
	s := start(t, nil)
	c, root, _ := s.withUsers(t)
	for range cap(s.Passwords.Working) {
		s.Passwords.Working <- struct{}{}
	}
	resp := make(chan string, 1)
	go func() { resp <- c.call("Authenticate", `name:"ann" password:"wrong"`) }()
	eventually(t, "a login that waits", func() bool { return len(s.Passwords.Waiting) == 1 })
	c.mustCall("Put", `key:"k"`, "token", root)
	c.login("ann", "a") // the password is cached
	select {
	case got := <-resp:
		t.Errorf("%s", got)
	case <-time.After(10 * time.Millisecond):
	}
	<-s.Passwords.Working
	if got := <-resp; !strings.Contains(got, "authentication failed, invalid user ID or password") {
		t.Errorf("%s", got)
	}
}
