package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestAuditNamesTheWrittenKey: a client cannot change a key under another name, and a lock's lease ID stays secret.
func TestAuditNamesTheWrittenKey(t *testing.T) { simulate(t, testAuditNamesTheWrittenKey) }

func testAuditNamesTheWrittenKey(t *testing.T) {
	s, end := startAudited(t, audit.KindAll)
	c := caller{t, s.conn}
	const lease = "lease:0xdeadbeef"
	c.mustCall("LeaseGrant", `ID:0xdeadbeef TTL:600`)
	c.mustCall("LeaseGrant", `ID:0x42 TTL:600`)
	for _, key := range []string{"/app/mode", "/app/deadbeef", "/app/cafebabe"} { // revisions 2 to 4
		c.mustCall("Put", fmt.Sprintf("key:%q", key))
	}
	calls := []struct{ method, request, want string }{
		{"Proclaim", `leader:{name:"/harmless" key:"/app/mode" rev:2}`, `"key":"/app/mode"`},
		{"Resign", `leader:{name:"/harmless" key:"/app/mode" rev:2}`, `"key":"/app/mode"`},
		{"Unlock", `key:"/app/mode"`, `"key":"/app/mode"`},
		{"Unlock", `key:"plain"`, `"key":"plain"`},
		{"Unlock", `key:"/app/cafebabe"`, `"key":"/app/cafebabe"`},
		{"Campaign", `name:"/app" value:"x" ` + lease, `"key":"/app/deadbeef"`},
		{"Campaign", `name:"/users" lease:0x42`, `"key":"/users/42"`},
		{"Campaign", `name:"e" ` + lease, `"key":"e"`},
		{"Proclaim", `leader:{name:"/harmless" key:"e/deadbeef" rev:10 ` + lease + `}`, `"key":"e"`},
		{"Put", `key:"/owned" ` + lease, `"key":"/owned"`},
		{"LeaseRevoke", `ID:0x42`, `"operations":[{"operation":"delete","key":"/users/42"}]`},
		{"LeaseRevoke", `ID:0xdeadbeef`, `"operations":[{"operation":"unlock","key":"/app"},` +
			`{"operation":"delete","key":"/owned"},{"operation":"unlock","key":"e"}]`},
	}
	for _, call := range calls {
		c.mustCall(call.method, call.request)
	}
	s.conn.Invoke(t.Context(), "/no.Service/Put", &emptypb.Empty{}, &emptypb.Empty{})
	lines := strings.Split(end(), "\n")[5:]
	for i, call := range calls {
		want := fmt.Sprintf(`"method":%q,%s,"outcome":"ok"`, call.method, call.want)
		if !strings.Contains(lines[i], want) {
			t.Errorf("%s: got %s, want %s", call.request, lines[i], want)
		}
	}
	if got := lines[len(calls)]; !strings.Contains(got, `"method":"/no.Service/Put"`) {
		t.Errorf("an unknown method is logged as a known one: %s", got)
	}
}

// TestAuditOfPaddedTxn: long compares do not push a put out of the log.
func TestAuditOfPaddedTxn(t *testing.T) { simulate(t, testAuditOfPaddedTxn) }

func testAuditOfPaddedTxn(t *testing.T) {
	s, end := startAudited(t, audit.KindWrites)
	padding := strings.Repeat(fmt.Sprintf("compare:{key:%q} ", strings.Repeat("p", 1000)), 100)
	caller{t, s.conn}.mustCall("Txn", padding+`success:{request_txn:{success:{request_put:{key:"/app/mode"}}}}`)
	if !strings.Contains(end(), `{"operation":"put","key":"/app/mode"}`) {
		t.Error("the put is missing from the log")
	}
}

// TestAuditedUserAtAMemberThatLags: the entry has the user although the member learns only from the proposal that
// authentication is on.
func TestAuditedUserAtAMemberThatLags(t *testing.T) {
	simulate(t, testAuditedUserAtAMemberThatLags)
}

func testAuditedUserAtAMemberThatLags(t *testing.T) {
	config := testConfig(t)
	read := auditTo(t, &config, audit.KindWrites)
	store := &staleAuthStore{}
	s := openOver(t, config, func(st part.Store) part.Store {
		store.Store = st
		return store
	})
	<-s.Ready()
	c, root, _ := s.withUsers(t)
	propose := func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		defer store.late.Store(c.Put == nil && store.late.Load())
		return s.node.Node.Propose(ctx, c)
	}
	s.node.propose.Store(&propose)
	store.late.Store(true)
	c.mustCall("Put", `key:"a"`, "token", root)
	s.Close()
	if got := read(); !strings.Contains(got, `"user":"root","method":"Put"`) {
		t.Error(got)
	}
}
