package keys

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// getFlags are the flags of get, on the command line and in a transaction.
type getFlags struct {
	consistency, order, sortBy           string
	limit, rev                           int64
	minMod, maxMod, minCreate, maxCreate int64
	prefix, fromKey, keysOnly, countOnly bool
}

func (f *getFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.consistency, "consistency", "l",
		"read consistency: l (linearizable) or s (serializable, may be stale)")
	fs.StringVar(&f.order, "order", "", "sort order: ascend or descend")
	fs.StringVar(&f.sortBy, "sort-by", "", "sort by key, version, create, modify or value")
	fs.Int64Var(&f.limit, "limit", 0, "maximum number of keys")
	fs.Int64Var(&f.rev, "rev", 0, "revision to read at (default: the latest)")
	fs.Int64Var(&f.minMod, "min-mod-rev", 0, "only keys modified at or after this revision")
	fs.Int64Var(&f.maxMod, "max-mod-rev", 0, "only keys modified at or before this revision")
	fs.Int64Var(&f.minCreate, "min-create-rev", 0, "only keys created at or after this revision")
	fs.Int64Var(&f.maxCreate, "max-create-rev", 0, "only keys created at or before this revision")
	fs.BoolVar(&f.prefix, "prefix", false, "select all keys with the prefix KEY")
	fs.BoolVar(&f.fromKey, "from-key", false, "select all keys greater than or equal to KEY")
	fs.BoolVar(&f.keysOnly, "keys-only", false, "return keys without values")
	fs.BoolVar(&f.countOnly, "count-only", false, "return only the number of keys")
}

const getUsage = "get KEY [RANGE_END]"

func (f *getFlags) request(args []string) (*pb.RangeRequest, error) {
	if len(args) == 0 || len(args) > 2 {
		return nil, cli.InputError("usage: balsa %s", getUsage)
	}
	if f.keysOnly && f.countOnly {
		return nil, cli.InputError("--keys-only and --count-only are mutually exclusive")
	}
	if f.consistency != "l" && f.consistency != "s" {
		return nil, cli.InputError("--consistency %q: choose l or s", f.consistency)
	}
	key, end, err := client.KeyRange(args, f.prefix, f.fromKey)
	if err != nil {
		return nil, err
	}
	r := &pb.RangeRequest{
		Key: key, RangeEnd: end, Limit: f.limit, Revision: f.rev, Serializable: f.consistency == "s",
		KeysOnly: f.keysOnly, CountOnly: f.countOnly,
		MinModRevision: f.minMod, MaxModRevision: f.maxMod, MinCreateRevision: f.minCreate,
		MaxCreateRevision: f.maxCreate,
	}
	return r, f.sort(r)
}

func (f *getFlags) sort(r *pb.RangeRequest) error {
	switch strings.ToLower(f.order) {
	case "":
	case "ascend":
		r.SortOrder = pb.RangeRequest_ASCEND
	case "descend":
		r.SortOrder = pb.RangeRequest_DESCEND
	default:
		return cli.InputError("--order %q: choose ascend or descend", f.order)
	}
	switch strings.ToLower(f.sortBy) {
	case "", "key":
	case "version":
		r.SortTarget = pb.RangeRequest_VERSION
	case "create":
		r.SortTarget = pb.RangeRequest_CREATE
	case "modify":
		r.SortTarget = pb.RangeRequest_MOD
	case "value":
		r.SortTarget = pb.RangeRequest_VALUE
	default:
		return cli.InputError("--sort-by %q: choose key, version, create, modify or value", f.sortBy)
	}
	if r.SortTarget != pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_NONE {
		r.SortOrder = pb.RangeRequest_ASCEND // without an order, the server would apply the limit before it sorts
	}
	return nil
}

// GetCommand returns "balsa get".
func GetCommand(a *cli.App) *cobra.Command {
	c, f, valueOnly, stream := &client.Client{}, &getFlags{}, false, false
	cmd := &cobra.Command{
		Use:   getUsage,
		Short: "Read a key or a range of keys",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := f.request(args)
			if err != nil {
				return err
			}
			if a.Tool != "" && f.order == "" {
				r.SortOrder = pb.RangeRequest_NONE // etcdctl lets the server apply the limit first
			}
			return c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := readRange(ctx, pb.NewKVClient(conn), r, stream && a.Tool != "")
				if err != nil {
					return err
				}
				p := client.NewPrinter(a, c)
				p.KeysOnly, p.ValueOnly, p.CountOnly = f.keysOnly, valueOnly, f.countOnly
				return p.Get(response)
			})
		},
	}
	f.register(cmd.Flags())
	cmd.Flags().BoolVar(&stream, "stream", false, "accepted for compatibility with etcdctl")
	cmd.Flags().MarkHidden("stream")
	cmd.Flags().BoolVar(&valueOnly, "print-value-only", false, "print only the values")
	client.AddFlags(a, cmd, c)
	return cmd
}

// readRange reads a range in one response, or merges the responses of a stream.
func readRange(ctx context.Context, from pb.KVClient, r *pb.RangeRequest, stream bool) (*pb.RangeResponse, error) {
	if !stream {
		return from.Range(ctx, r)
	}
	parts, err := from.RangeStream(ctx, r)
	if err != nil {
		return nil, err
	}
	for all := new(pb.RangeResponse); ; {
		part, err := parts.Recv()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		proto.Merge(all, part.RangeResponse)
	}
}
