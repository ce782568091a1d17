package instance

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/httpapi/gateway"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// TestTranscripts calls a member over gRPC. A command is a method's name and its request as text. The ids of
// members that are added are written $1, $2 and so on, in the order in which they appear.
func TestTranscripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		t.Parallel()
		c := caller{t, start(t, nil).conn}
		var ids []string
		return func(cmd script.Command) string {
			cmd.ArgsMax(1)
			request := ""
			if len(cmd.Args) > 0 {
				request = cmd.Arg(0)
			}
			for i, id := range ids {
				request = strings.ReplaceAll(request, fmt.Sprintf("$%d", i+1), id)
			}
			return sortMembers(memberID.ReplaceAllStringFunc(c.call(cmd.Name, request), func(field string) string {
				id := strings.TrimPrefix(field, "ID:")
				if id == firstID {
					return field
				}
				if !slices.Contains(ids, id) {
					ids = append(ids, id)
				}
				return fmt.Sprintf("ID:$%d", 1+slices.Index(ids, id))
			}))
		}
	})
}

const firstID = "10276657743932975437" // of testConfig

// sortMembers sorts the members of a response by their text. The response has them in the order of their ids, which
// differ from run to run.
func sortMembers(resp string) string {
	parts := strings.Split(resp, " members:")
	slices.Sort(parts[1:])
	return strings.Join(parts, " members:")
}

var memberID = regexp.MustCompile(`\bID:\d+`)

// messagesOf returns the full name of a method, and an empty request and response of it.
func messagesOf(t testing.TB, method string) (full string, request, response proto.Message) {
	t.Helper()
	for _, route := range gateway.ExtraRoutes {
		if path.Base(route.Method) == method {
			return route.Method, gateway.NewMessage(route.Request), gateway.NewMessage(route.Response)
		}
	}
	for full := range rpcinfo.Methods {
		if path.Base(full) != method {
			continue
		}
		service := protoreflect.FullName(path.Dir(full)[1:])
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(service.Append(protoreflect.Name(method)))
		if err != nil {
			t.Fatal(err)
		}
		of := found.(protoreflect.MethodDescriptor)
		return full, messageOf(t, of.Input()), messageOf(t, of.Output())
	}
	t.Fatalf("no method %s", method)
	return "", nil, nil
}

func messageOf(t testing.TB, d protoreflect.MessageDescriptor) proto.Message {
	t.Helper()
	found, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		t.Fatal(err)
	}
	return found.New().Interface()
}

// caller makes calls and records their responses.
type caller struct {
	t    testing.TB
	conn *grpc.ClientConn
}

// call makes one call, with metadata in pairs, and returns its response or its error as text.
func (c caller) call(method, request string, md ...string) string {
	c.t.Helper()
	full, in, out := messagesOf(c.t, method)
	if err := prototext.Unmarshal([]byte(request), in); err != nil {
		c.t.Fatalf("%s: %v", method, err)
	}
	ctx := metadata.AppendToOutgoingContext(context.Background(), md...)
	if err := c.conn.Invoke(ctx, full, in, out); err != nil {
		s := status.Convert(err)
		return fmt.Sprintf("%s: %s", s.Code(), s.Message())
	}
	var b strings.Builder
	writeMessage(&b, out.ProtoReflect())
	return b.String()
}

// writeMessage writes a message's fields in field number order. It omits those that vary between runs.
func writeMessage(b *strings.Builder, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	first := true
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) {
			continue
		}
		write := func(v protoreflect.Value) {
			if !first {
				b.WriteByte(' ')
			}
			first = false
			fmt.Fprintf(b, "%s:", f.Name())
			writeValue(b, f, v)
		}
		if f.IsList() {
			list := m.Get(f).List()
			for i := range list.Len() {
				write(list.Get(i))
			}
			continue
		}
		write(m.Get(f))
	}
}

func writeValue(b *strings.Builder, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch name := f.Name(); {
	case name == "cluster_id":
		b.WriteString("C")
	case name == "member_id" || name == "leader" && f.Kind() != protoreflect.MessageKind:
		b.WriteString("M")
	case name == "raft_term" || name == "raftTerm":
		b.WriteString("T")
	case name == "raftIndex" || name == "raftAppliedIndex" || strings.HasPrefix(string(name), "dbSize"):
		b.WriteString("N")
	case f.Kind() == protoreflect.MessageKind:
		b.WriteByte('{')
		writeMessage(b, v.Message())
		b.WriteByte('}')
	case f.Kind() == protoreflect.BytesKind:
		fmt.Fprintf(b, "%q", v.Bytes())
	case f.Kind() == protoreflect.StringKind:
		fmt.Fprintf(b, "%q", v.String())
	default:
		fmt.Fprint(b, v.Interface())
	}
}
