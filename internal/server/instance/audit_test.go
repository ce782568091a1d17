package instance

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// startAudited starts a member that logs calls of these kinds. close stops it, and returns the log without the fields
// that vary between runs.
func startAudited(t *testing.T, kinds ...string) (s *testServer, close func() string) {
	var read func() string
	s = start(t, func(c *Config) { read = auditTo(t, c, kinds...) })
	return s, func() string {
		s.Close()
		return read()
	}
}

// auditTo adds an audit log to the configuration. Call read after the member is closed.
func auditTo(t *testing.T, c *Config, kinds ...string) (read func() string) {
	file := filepath.Join(t.TempDir(), "audit.log")
	c.AuditLog, c.AuditCalls, c.AuditLogBytes = file, kinds, audit.BytesMin
	return func() string {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			if !json.Valid([]byte(line)) {
				t.Errorf("%q is no JSON", line)
			}
		}
		return varying.ReplaceAllString(string(b), "$1")
	}
}

// varying matches the fields that vary between runs, and those that are the same in all lines.
var varying = regexp.MustCompile(`"time":"[0-9TZ:.-]{27}","member":"8e9e05c52164694d",|,"ms":[0-9.]+|("127.0.0.1):\d+`)

// TestAuditLog: the log records who called what, and never contains a value, a password or a lease ID.
func TestAuditLog(t *testing.T) { simulate(t, testAuditLog) }

func testAuditLog(t *testing.T) {
	s, end := startAudited(t, audit.KindAll)
	c := caller{t, s.conn}
	const lease = "7777777"
	c.call("LeaseGrant", `ID: `+lease+` TTL: 100`)
	c.call("Put", `key: "/a\n\xff" value: "secret" lease: `+lease)
	c.call("Range", `key: "/a" range_end: "/b"`)
	c.call("Txn", `compare: {key: "c" target: VALUE value: "secret"} `+
		`success: {request_put: {key: "p" value: "secret"}} `+
		`failure: {request_delete_range: {key: "d" range_end: "\x00"}} `+
		`failure: {request_txn: {success: {request_put: {key: "q" value: "secret"}}}}`)
	c.call("Txn", `success: {request_put: {value: "secret"}} failure: {request_range: {key: "r"}}`)
	c.call("Lock", `name: "l" lease: `+lease)
	c.call("Unlock", `key: "l/76adf1"`)
	c.call("Campaign", `name: "e" value: "secret" lease: `+lease)
	c.call("LeaseRevoke", `ID: `+lease)
	c.call("UserAdd", `name: "ann" password: "secret" hashedPassword: "secret"`)
	c.call("Authenticate", `name: "ann" password: "secret"`)
	c.call("RoleGrantPermission", `name: "r" perm: {permType: WRITE key: "a" range_end: "b"}`)
	c.call("MemberRemove", `ID: 5`, rpcinfo.MetadataAddress, "secret", rpcinfo.MetadataCertificate, "secret")
	r, err := http.NewRequest("POST", "http://"+s.address()+"/v3/kv/put",
		strings.NewReader(`{"key":"aA==","value":"c2VjcmV0"}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"X-Forwarded-For", "Grpc-Metadata-" + rpcinfo.MetadataAddress, "Authorization",
		"Grpc-Metadata-" + rpcinfo.MetadataCertificate} {
		r.Header.Set(name, "c2VjcmV0") // "secret": the server must not trust this header
	}
	if resp, err := httpClient(t).Do(r); err != nil {
		t.Fatal(err)
	} else {
		resp.Body.Close()
	}
	got := end()
	want := ""
	for _, line := range []string{
		`"method":"LeaseGrant","outcome":"ok"`,
		`"method":"Put","key":"/a\\x0a\\xff","outcome":"ok"`,
		`"method":"Range","key":"/a","end":"/b","outcome":"ok"`,
		`"method":"Txn","operations":[{"operation":"compare","key":"c"},` +
			`{"operation":"delete","key":"d","end":"\\x00"},` +
			`{"operation":"put","key":"q"}],"outcome":"ok"`,
		`"method":"Txn","operations":[{"operation":"put"},{"operation":"range","key":"r"}],` +
			`"outcome":"refused","code":"InvalidArgument","error":"etcdserver: key is not provided"`,
		`"method":"Lock","key":"l","outcome":"ok"`,
		`"method":"Unlock","key":"l","outcome":"ok"`,
		`"method":"Campaign","key":"e","outcome":"ok"`,
		`"method":"LeaseRevoke","operations":[{"operation":"delete","key":"/a\\x0a\\xff"},` +
			`{"operation":"unlock","key":"e"}],"outcome":"ok"`,
		`"method":"UserAdd","about":"ann","outcome":`,
		`"method":"Authenticate","about":"ann","outcome":`,
		`"method":"RoleGrantPermission","key":"a","end":"b","role":"r","permission":"WRITE","outcome":`,
		`"method":"MemberRemove","about":"5","outcome":"refused","code":"NotFound",` +
			`"error":"etcdserver: member not found"`,
		`"method":"Put","key":"h","outcome":"ok"`,
	} {
		want += `{"from":"127.0.0.1",` + line
		if !strings.HasSuffix(line, ":") {
			want += "}"
		}
		want += "\n"
	}
	// The outcome of user management calls depends on whether any users exist.
	ofUsers := regexp.MustCompile(`("about":"ann"|"WRITE"),"outcome":.*`)
	if text := ofUsers.ReplaceAllString(got, `$1,"outcome":`); text != want {
		t.Errorf("got\n%swant\n%s", text, want)
	}
	for _, secret := range []string{"secret", "c2VjcmV0", lease, "76adf1"} {
		if strings.Contains(got, secret) {
			t.Errorf("the log has %s", secret)
		}
	}
}

// TestAuditedWatches: the log records the keys, the start and the end of each watch.
func TestAuditedWatches(t *testing.T) { simulate(t, testAuditedWatches) }

func testAuditedWatches(t *testing.T) {
	s, end := startAudited(t, audit.KindAll)
	w := newWatcher(t, pb.NewWatchClient(s.conn))
	w.create(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("b")})
	w.next()
	w.create(&pb.WatchCreateRequest{Key: []byte("c"), StartRevision: -1})
	w.next()
	w.create(&pb.WatchCreateRequest{Key: []byte("d")})
	w.next()
	w.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
		CancelRequest: &pb.WatchCancelRequest{WatchId: 0}}})
	w.next()
	got := end()
	want := `{"event":"begin","stream":1,"watch":0,"from":"127.0.0.1","method":"Watch","key":"a","end":"b",` +
		`"outcome":"ok"}
{"stream":1,"from":"127.0.0.1","method":"Watch","key":"c","outcome":"refused",` +
		`"error":"etcdserver: mvcc: required revision has been compacted"}
{"event":"begin","stream":1,"watch":1,"from":"127.0.0.1","method":"Watch","key":"d","outcome":"ok"}
{"event":"end","stream":1,"watch":0,"from":"127.0.0.1","method":"Watch","outcome":"ok"}
{"event":"end","stream":1,"from":"127.0.0.1","method":"Watch","outcome":`
	if !strings.HasPrefix(got, want) || strings.Count(got, "\n") != 5 {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestAuditCalls: each kind selects exactly its own calls.
func TestAuditCalls(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kinds []string
		want  string
	}{
		{[]string{audit.KindAll}, "Put Range Put Txn Txn MoveLeader Snapshot Snapshot AuthStatus RangeStream"},
		{[]string{audit.KindWrites}, "Put Put Txn MoveLeader"},
		{[]string{audit.KindRefusals}, "Put MoveLeader"},
		{[]string{audit.KindAdmin}, "MoveLeader Snapshot Snapshot"},
		{[]string{audit.KindRefusals, audit.KindAdmin}, "Put MoveLeader Snapshot Snapshot"},
	} {
		t.Run(strings.Join(test.kinds, ","), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s, end := startAudited(t, test.kinds...)
				c := caller{t, s.conn}
				c.call("Put", `key: "a"`)
				c.call("Range", `key: "a"`)
				c.call("Put", ``) // rejected
				c.call("Txn", `success: {request_range: {key: "a"}}`)
				c.call("Txn", `success: {request_put: {key: "a"}}`)
				c.call("MoveLeader", `targetID: 5`) // rejected
				snapshot, err := pb.NewMaintenanceClient(s.conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
				for err == nil {
					_, err = snapshot.Recv()
				}
				c.call("AuthStatus", ``)
				c.call("Check", ``)
				stream, err := pb.NewKVClient(s.conn).RangeStream(t.Context(), &pb.RangeRequest{Key: []byte("a")})
				for err == nil {
					_, err = stream.Recv()
				}
				var got []string
				for _, m := range regexp.MustCompile(`"method":"(\w+)"`).FindAllStringSubmatch(end(), -1) {
					got = append(got, m[1])
				}
				if text := strings.Join(got, " "); text != test.want {
					t.Errorf("got  %s\nwant %s", text, test.want)
				}
			})
		})
	}
}

// TestAuditedRejections: locks and elections, and logins of users without a password, are rejected with the code
// Unknown, as in etcd. The log still records them as rejected.
func TestAuditedRejections(t *testing.T) { simulate(t, testAuditedRejections) }

func testAuditedRejections(t *testing.T) {
	s, end := startAudited(t, audit.KindRefusals)
	c, root, ann := s.withUsers(t)
	c.mustCall("UserAdd", `name:"bob" options:{no_password:true}`, "token", root)
	c.call("Lock", `name:"z"`, "token", ann)
	c.call("Campaign", `name:"z"`, "token", ann)
	c.call("Authenticate", `name:"bob" password:"b"`)
	got := end()
	for _, want := range []string{
		`"user":"ann","method":"Lock","key":"z","outcome":"refused","code":"Unknown",` +
			`"error":"etcdserver: permission denied"}`,
		`"user":"ann","method":"Campaign","key":"z","outcome":"refused",`,
		`"method":"Authenticate","about":"bob","outcome":"refused",`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %s, got\n%s", want, got)
		}
	}
}

// TestAuditThatCannotBe: a server that is configured to log calls does not start without the log.
func TestAuditThatCannotBe(t *testing.T) {
	t.Parallel()
	for text, change := range map[string]func(*Config){
		"cannot open the audit log": func(c *Config) { c.AuditLog = c.Dir },
		"5 bytes is too small":      func(c *Config) { c.AuditLog, c.AuditLogBytes = "log", 5 },
	} {
		c := testConfig(t)
		change(&c)
		s, err := openPublic(t, c)
		if err == nil {
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("want %s, got %v", text, err)
		}
	}
}
