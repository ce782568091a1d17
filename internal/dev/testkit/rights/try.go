package rights

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Try makes each call of the table as each user, and returns the results. It needs a new cluster, and leaves its
// authentication disabled.
func Try(ctx context.Context, conn *grpc.ClientConn) ([]Row, error) {
	t := &trial{conn: conn, tokens: map[string]string{}}
	if err := t.prepare(ctx); err != nil {
		return nil, err
	}
	var rows []Row
	for _, r := range Table() {
		row := Row{Call: r.Call}
		for i, u := range Users {
			verdict, err := t.call(ctx, r.Call, i, u.Name)
			if err != nil {
				return nil, fmt.Errorf("%s as %s: %w", r.Call, u.Name, err)
			}
			row.Want = append(row.Want, verdict)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

type trial struct {
	conn   *grpc.ClientConn
	tokens map[string]string
}

// The first IDs of the leases that OWN and FOREIGN stand for.
const (
	ownLeases     = 100
	foreignLeases = 200
)

// prepare creates keys, leases, users and roles, enables authentication, and logs in all users.
func (t *trial) prepare(ctx context.Context) (err error) {
	do := func(method, request string) {
		if err == nil {
			err = t.unary(ctx, method, request, &emptypb.Empty{})
		}
	}
	do("KV/Put", `key:"b" value:"1"`)
	do("Auth/RoleAdd", `name:"root"`)
	for i, u := range Users {
		for first, key := range map[int]string{ownLeases: "b-", foreignLeases: "secret-"} {
			do("Lease/LeaseGrant", fmt.Sprintf("ID:%d TTL:3600", first+i))
			do("KV/Put", fmt.Sprintf(`key:"%s%d" lease:%d`, key, i, first+i))
		}
		if u.Name == "nobody" {
			continue
		}
		do("Auth/UserAdd", fmt.Sprintf("name:%q password:%q", u.Name, u.Name))
		for i, p := range u.Permissions {
			role := fmt.Sprintf("%s-%d", u.Name, i)
			do("Auth/RoleAdd", fmt.Sprintf("name:%q", role))
			do("Auth/RoleGrantPermission", fmt.Sprintf("name:%q perm:{%s}", role, p))
			do("Auth/UserGrantRole", fmt.Sprintf("user:%q role:%q", u.Name, role))
		}
	}
	do("Auth/UserGrantRole", `user:"root" role:"root"`)
	do("Auth/AuthEnable", "")
	for _, u := range Users[1:] {
		r := &pb.AuthenticateResponse{}
		if err == nil {
			err = t.unary(ctx, "Auth/Authenticate", fmt.Sprintf("name:%q password:%q", u.Name, u.Name), r)
		}
		t.tokens[u.Name] = r.Token
	}
	return err
}

func (t *trial) unary(ctx context.Context, method, text string, response proto.Message) error {
	full, request, err := read(method, text)
	if err == nil {
		err = t.conn.Invoke(ctx, full, request, response)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, text, err)
	}
	return nil
}

// call makes one call, and returns the cell of the table.
func (t *trial) call(ctx context.Context, call string, number int, user string) (string, error) {
	method, text, _ := strings.Cut(call, " ")
	text = strings.NewReplacer("USER", user, "OWN", fmt.Sprint(ownLeases+number), "FOREIGN",
		fmt.Sprint(foreignLeases+number)).Replace(text)
	full, request, err := read(method, text)
	if err != nil {
		return "", err
	}
	if token := t.tokens[user]; token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := t.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, full)
	if err != nil {
		return "", err
	}
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) { // after EOF, RecvMsg returns the cause
		return "", err
	}
	if path.Base(full) != "Watch" {
		stream.CloseSend()
	}
	watched, response := &pb.WatchResponse{}, proto.Message(&emptypb.Empty{})
	if path.Base(full) == "Watch" {
		response = watched
	}
	err = stream.RecvMsg(response)
	if watched.Canceled {
		_, reason, _ := strings.Cut(watched.CancelReason, "desc = ")
		err = status.Error(codes.PermissionDenied, reason)
	}
	return verdict(err), nil
}

func verdict(err error) string {
	switch message := status.Convert(err).Message(); message {
	case "etcdserver: permission denied":
		return "no"
	case "etcdserver: user name is empty":
		return "who"
	case "etcdserver: invalid auth token", "etcdserver: revision of auth store is old":
		return "token"
	}
	return "yes"
}

// read returns the full name of a method, and a request for it.
func read(method, text string) (full string, request proto.Message, err error) {
	full = "/etcdserverpb." + method
	switch path.Dir(method) {
	case "Lock":
		full = "/v3lockpb." + method
	case "Election":
		full = "/v3electionpb." + method
	}
	switch path.Base(method) {
	case "Lock":
		request = &concurrencypb.LockRequest{}
	case "Unlock":
		request = &concurrencypb.UnlockRequest{}
	case "Campaign":
		request = &concurrencypb.CampaignRequest{}
	case "Proclaim":
		request = &concurrencypb.ProclaimRequest{}
	case "Resign":
		request = &concurrencypb.ResignRequest{}
	case "Leader":
		request = &concurrencypb.LeaderRequest{}
	default:
		_ = authpb.File_auth_proto // its messages are in requests
		name := protoreflect.FullName("etcdserverpb." + strings.ReplaceAll(method, "/", "."))
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
		if err != nil {
			return "", nil, err
		}
		of, err := protoregistry.GlobalTypes.FindMessageByName(found.(protoreflect.MethodDescriptor).Input().FullName())
		if err != nil {
			return "", nil, err
		}
		request = of.New().Interface()
	}
	return full, request, prototext.Unmarshal([]byte(text), request)
}
