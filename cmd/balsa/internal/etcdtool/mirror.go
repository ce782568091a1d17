package etcdtool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

const (
	mirrorPageKeys       = 1000
	mirrorReportInterval = 30 * time.Second
)

// mirror copies the keys with a prefix to another cluster, and then their changes.
type mirror struct {
	prefix, destPrefix string
	noDestPrefix       bool
	revision           int64 // of the first change to copy
	txnOps             uint

	to     *client.Failover
	copied atomic.Int64
}

// destinationFlags are the global flags that the destination has again, with the prefix "dest-".
var destinationFlags = []string{"cacert", "cert", "key", "insecure-transport", "user", "password"}

func mirrorCommand(a *cli.App) (cmd *cobra.Command) {
	m := &mirror{}
	var source *client.Client
	isolated := *a
	isolated.Getenv = func(string) string { return "" } // the source's credentials must not reach the destination
	destination := clientCommand(&isolated, "", "", func(ctx context.Context, c *client.Client, _ []string) error {
		return m.run(ctx, a, source, c)
	})
	cmd = clientCommand(a, "make-mirror DESTINATION", "Copy keys and their changes to another cluster", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		if cmd.Flags().Changed("prefix") && m.prefix == "" { // as from an unset variable
			return badArgs("--prefix is empty: name a prefix, or omit the flag to copy all keys")
		}
		source = c
		set(destination.Flags(), "endpoints", args[0])
		for _, name := range []string{"dial-timeout", "max-request-bytes", "max-recv-bytes"} {
			set(destination.Flags(), name, text(cmd.Flags(), name))
		}
		if cmd.Flags().Changed("dest-cacert") && text(cmd.Flags(), "dest-cacert") == "" {
			return badArgs("--dest-cacert is empty: name a file, or omit the flag")
		}
		if err := checkTLS(&invocation{flags: destination.Flags()}); err != nil {
			return err
		}
		destination.SetContext(ctx)
		return destination.RunE(destination, nil)
	})
	fs := cmd.Flags()
	for _, name := range destinationFlags {
		f := *destination.Flags().Lookup(name)
		f.Name, f.Usage = "dest-"+name, "--"+name+" for the destination"
		fs.AddFlag(&f)
	}
	fs.StringVar(&m.prefix, "prefix", "", "copy only the keys with this prefix")
	fs.StringVar(&m.destPrefix, "dest-prefix", "", "replace the prefix by this one")
	fs.BoolVar(&m.noDestPrefix, "no-dest-prefix", false, "remove the prefix")
	fs.Int64Var(&m.revision, "rev", 0, "copy only the changes from this revision on")
	fs.UintVar(&m.txnOps, "max-txn-ops", 128, "maximum number of operations in a transaction")
	return cmd
}

func (m *mirror) run(ctx context.Context, a *cli.App, source, destination *client.Client) error {
	if m.noDestPrefix && m.destPrefix != "" {
		return errExclusive("dest-prefix", "no-dest-prefix")
	}
	from := client.NewFailover(a, source)
	defer from.Close()
	m.to = client.NewFailover(a, destination)
	defer m.to.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for wakeup.Sleep(ctx, mirrorReportInterval) {
			fmt.Fprintln(a.Stdout, m.copied.Load())
		}
	}()
	key, end := prefixRange(m.prefix)
	if m.revision <= 1 {
		if !m.noDestPrefix { // with --rev, etcdctl has no such default
			m.destPrefix = cmp.Or(m.destPrefix, m.prefix)
		}
		if err := m.copyKeys(ctx, &client.Remote{Conn: from}, key, end); err != nil {
			return err
		}
	}
	w := client.Watcher{Conn: from, Request: &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: m.revision}}
	err := w.Run(ctx, func(r *pb.WatchResponse) error { return m.copyEvents(ctx, r.Events) })
	if canceled, ok := errors.AsType[*client.CanceledError](err); ok && canceled.Response.CompactRevision > 0 {
		return rpctypes.ErrCompacted
	}
	return err
}

func prefixRange(prefix string) (key, end []byte) {
	return []byte(cmp.Or(prefix, "\x00")), client.PrefixEnd([]byte(prefix))
}

// copyKeys copies the keys as of one revision, and sets m.revision to the next.
func (m *mirror) copyKeys(ctx context.Context, from *client.Remote, key, end []byte) error {
	request := &pb.RangeRequest{Key: key, RangeEnd: end, Limit: mirrorPageKeys}
	for {
		page, err := from.Range(ctx, request)
		if err != nil {
			return err
		}
		request.Revision = cmp.Or(request.Revision, page.GetHeader().GetRevision())
		for _, pair := range page.Kvs {
			if err := m.copyEvents(ctx, []*mvccpb.Event{{Kv: pair}}); err != nil {
				return err
			}
			request.Key = append(slices.Clip(pair.Key), 0)
		}
		if !page.More {
			m.revision = request.Revision + 1
			return nil
		}
	}
}

// copyEvents writes each revision in one transaction, unless it has too many changes.
func (m *mirror) copyEvents(ctx context.Context, events []*mvccpb.Event) error {
	var ops []*pb.RequestOp
	for i, e := range events {
		ops = append(ops, m.operation(e))
		continues := i+1 < len(events) && events[i+1].Kv.ModRevision == e.Kv.ModRevision
		if continues && uint(len(ops)) != m.txnOps {
			continue
		}
		if err := m.write(ctx, ops); err != nil {
			return err
		}
		ops = nil
	}
	return nil
}

// write does not repeat a transaction whose outcome is unknown: the first attempt could overwrite a later change.
func (m *mirror) write(ctx context.Context, ops []*pb.RequestOp) error {
	var failed error
	err := m.to.Call(ctx, noTimeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, failed = pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{Success: ops}, grpc.WaitForReady(true))
		return nil
	})
	if failed != nil {
		return client.CallError(failed, once)
	}
	m.copied.Add(int64(len(ops)))
	return err
}

func (m *mirror) operation(e *mvccpb.Event) *pb.RequestOp {
	key := []byte(m.destPrefix + strings.TrimPrefix(string(e.Kv.Key), m.prefix))
	if e.Type == mvccpb.Event_DELETE {
		del := &pb.DeleteRangeRequest{Key: key}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: del}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: e.Kv.Value}}}
}
