package undo

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/etcdtest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// fixture is a server and a client.
type fixture struct {
	t      *testing.T
	url    string
	conn   *grpc.ClientConn
	kv     pb.KVClient
	prompt func() string // the user's reply; nil: there is no terminal
}

func start(t *testing.T) *fixture {
	f := &fixture{t: t, url: strings.TrimPrefix(etcdtest.Start(t), "http://")}
	f.conn = must(grpc.NewClient("passthrough:///"+f.url, grpc.WithTransportCredentials(insecure.NewCredentials())))
	t.Cleanup(func() { f.conn.Close() })
	f.kv = pb.NewKVClient(f.conn)
	return f
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// write applies "key=value", "key=value@lease" and "-prefix", and returns the last revision.
func (f *fixture) write(script string) string {
	var header *pb.ResponseHeader
	for op := range strings.FieldsSeq(script) {
		if key, ok := bytes.CutPrefix([]byte(op), []byte("-")); ok {
			r := &pb.DeleteRangeRequest{Key: key, RangeEnd: client.PrefixEnd(key)}
			header = must(f.kv.DeleteRange(f.t.Context(), r)).Header
			continue
		}
		key, value, _ := strings.Cut(op, "=")
		value, lease, _ := strings.Cut(value, "@")
		r := &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: int64(must(strconv.Atoi("0" + lease)))}
		header = must(f.kv.Put(f.t.Context(), r)).Header
	}
	return client.Itoa(header.Revision)
}

func (f *fixture) all() *pb.RangeResponse {
	return must(f.kv.Range(f.t.Context(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}))
}

func (f *fixture) compact() {
	must(f.kv.Compact(f.t.Context(), &pb.CompactionRequest{Revision: f.all().Header.Revision}))
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	var pairs []string
	for _, k := range f.all().Kvs {
		pairs = append(pairs, strings.TrimSuffix(fmt.Sprintf("%s=%s@%d", k.Key, k.Value, k.Lease), "@0"))
	}
	if got := strings.Join(pairs, " "); got != want {
		f.t.Fatalf("the store has %q, want %q", got, want)
	}
}

type terminal struct {
	io.Writer
	reply func() string
}

func (t *terminal) Read(b []byte) (int, error) { return copy(b, t.reply()+"\n"), nil }

// undo runs the command, and returns its output. It must fail if, and only if, a wanted text starts with "Error: ".
func (f *fixture) undo(args string, want ...string) string {
	f.t.Helper()
	var out bytes.Buffer
	a := clitest.NewApp([]string{"BALSA_ENDPOINTS=" + f.url, "BALSA_DIAL_TIMEOUT=1m", "BALSA_COMMAND_TIMEOUT=1m"})
	a.Stdout, a.Stderr, a.Stdin = &out, &out, &terminal{reply: f.prompt}
	a.IsTerminal = func(w io.Writer) bool { return f.prompt != nil && w != &out }
	cmd := Command(a)
	cmd.SilenceUsage = true
	cmd.SetErr(&out)
	cmd.SetArgs(append([]string{}, strings.Fields(args)...))
	err := cmd.ExecuteContext(f.t.Context())
	fails := slices.ContainsFunc(want, func(s string) bool { return strings.HasPrefix(s, "Error: ") })
	if fails != (err != nil) || slices.ContainsFunc(want, func(s string) bool {
		return !strings.Contains(out.String(), s)
	}) {
		f.t.Fatalf("undo %s: want %q in\n%s", args, want, &out)
	}
	return out.String()
}

// runPrinted runs the command at the end of an output.
func (f *fixture) runPrinted(out string) {
	f.t.Helper()
	_, args, _ := strings.Cut(out, "balsa undo")
	f.undo("--yes " + args)
}

// lossyProxy loses the response of each transaction that succeeds, and breaks each stream after one key.
type lossyProxy struct {
	pb.UnimplementedKVServer
	kv       pb.KVClient
	onStream func(*pb.RangeRequest)
}

func (f *fixture) useLossyProxy(onStream func(*pb.RangeRequest)) {
	listener, s := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer()
	pb.RegisterKVServer(s, &lossyProxy{kv: f.kv, onStream: onStream})
	go s.Serve(listener)
	f.t.Cleanup(s.Stop)
	f.url = listener.Addr().String()
}

func (p *lossyProxy) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return p.kv.Range(ctx, r)
}

func (p *lossyProxy) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	response, err := p.kv.Txn(ctx, r)
	if response.GetSucceeded() {
		return nil, rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
	return response, err
}

func (p *lossyProxy) RangeStream(r *pb.RangeRequest, s grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	p.onStream(r)
	r.Limit = 1
	response, err := p.kv.Range(s.Context(), r)
	if len(response.GetKvs()) == 0 {
		return err
	}
	return cmp.Or(s.Send(&pb.RangeStreamResponse{RangeResponse: response}), rpctypes.ErrGRPCStopped)
}
