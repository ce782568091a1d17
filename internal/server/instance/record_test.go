package instance

import (
	"bytes"
	"io"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// recordAs starts a recording. rest returns all of it, once the member has finished it.
func (s *testServer) recordAs(t *testing.T, token string, noValues bool) (rest func() ([]byte, error), err error) {
	ctx := t.Context()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, rpcinfo.RecordMethod)
	if err != nil {
		t.Fatal(err)
	}
	stream.SendMsg(&usagepb.RecordQuestion{NoValues: noValues})
	var resp usagepb.RecordAnswer
	return func() (all []byte, err error) {
		for ; err == nil; err = stream.RecvMsg(&resp) {
			all = append(all, resp.Data...)
		}
		return all, err
	}, stream.RecvMsg(&resp)
}

func TestRecordIsForRoot(t *testing.T) { simulate(t, testRecordIsForRoot) }

func testRecordIsForRoot(t *testing.T) {
	s := start(t, nil)
	record := func(token string, noValues bool) func() ([]byte, error) {
		rest, err := s.recordAs(t, token, noValues)
		if err != nil {
			t.Fatal(err)
		}
		return rest
	}
	early := record("", false)
	c, root, ann := s.withUsers(t)
	if _, err := s.recordAs(t, "", true); status.Code(err) != codes.InvalidArgument {
		t.Fatalf("anonymous: %v", err)
	}
	if _, err := s.recordAs(t, ann, true); status.Code(err) != codes.PermissionDenied {
		t.Fatalf("ann: %v", err)
	}
	with, without := record(root, false), record(root, true)
	c.mustCall("UserAdd", `name:"the-user" password:"p"`, "token", root)
	c.mustCall("Put", `key:"the-key" value:"the-value"`, "token", root)
	c.mustCall("RoleAdd", `name:"the-role"`, "token", root)
	tokenKey := s.Store.Auth().TokenKey()
	s.Close()
	for name, rest := range map[string]func() ([]byte, error){"early": early, "with": with, "without": without} {
		b, err := rest()
		if err == io.EOF {
			t.Errorf("%s: the recording has no end reason", name)
		}
		for _, secret := range []string{"the-key", "the-value", "the-role"} {
			if has := bytes.Contains(b, []byte(secret)); has != (name == "with") {
				t.Errorf("%s has %s: %v", name, secret, has)
			}
		}
		if bytes.Contains(b, []byte("$2a$")) || bytes.Contains(b, tokenKey) {
			t.Errorf("%s has a password hash or the token key", name)
		}
	}
}
