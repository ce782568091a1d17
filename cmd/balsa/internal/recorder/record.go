// Package recorder implements "balsa record" and "balsa replay".
package recorder

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// recordFlags are the flags of "balsa record".
type recordFlags struct {
	client.Client
	size     string
	duration time.Duration
	noValues bool
}

// RecordCommand returns "balsa record".
func RecordCommand(a *cli.App) *cobra.Command {
	f := &recordFlags{}
	cmd := &cobra.Command{
		Use:   "record FILE",
		Short: "Record the Raft inputs and outputs of a running member",
		Long: `Record the inputs and outputs of one member's Raft core, until Ctrl-C or until
the member stops. "balsa replay" replays the recording.

The file keeps only the newest steps, so a recording can run for days until an
incident happens. It never blocks the member. The file contains the keys and
values written meanwhile, unless you pass --no-values, but no password hashes.
With authentication enabled, recording requires the root role.`,
		Args: cli.ArgCount(1, 1, "record FILE [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error { return record(cmd.Context(), a, f, args[0]) },
	}
	cmd.Flags().StringVar(&f.size, "size", "64MB", "maximum file size; when it is reached, the older half is dropped")
	cmd.Flags().DurationVar(&f.duration, "duration", 0, "stop after this time")
	cmd.Flags().BoolVar(&f.noValues, "no-values", false, "record only the sizes of writes, not their keys and values")
	client.AddFlags(a, cmd, &f.Client)
	cmd.Flags().Lookup("endpoints").Usage = "endpoint of the member to record"
	return cmd
}

func record(ctx context.Context, a *cli.App, f *recordFlags, path string) error {
	size, err := humanize.ParseBytes(f.size)
	switch _, absent := os.Lstat(path); {
	case err != nil || size < humanize.MByte || size > 16*humanize.GByte:
		return cli.InputError("--size %q: use a size from 1MB to 16GB", f.size)
	case f.duration < 0:
		return cli.InputError("--duration must not be negative")
	case len(f.Endpoints) > 1:
		return cli.InputError("a recording covers one member: pass a single endpoint in --endpoints")
	case absent == nil:
		return cli.InputError("%s exists and may hold an incident: remove it, or choose another name", path)
	}
	conn, err := f.Dial(ctx, f.Endpoints[0])
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConnect, Err: &client.UnreachableError{Failures: []error{err},
			Hint: f.HintFor([]error{err})}}
	}
	defer conn.Close()

	running, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	defer context.AfterFunc(ctx, func() { end(errors.New("the recorder was stopped")) })()
	timer := time.AfterFunc(f.Timeout, func() { end(client.CallError(status.Error(codes.DeadlineExceeded, ""), true)) })
	defer func() { timer.Stop() }()
	r := &recordReader{ctx: running}
	r.stream, err = conn.NewStream(running, &grpc.StreamDesc{ServerStreams: true}, "/balsa.usage.Recorder/Record")
	if err != nil {
		return r.explain(err)
	}
	// If this fails, RecvMsg returns the reason.
	r.stream.SendMsg(&usagepb.RecordQuestion{NoValues: f.noValues, PartBytes: uint32(size / recording.PartsInFile)})
	kept, err := recording.Keep(path, int64(size), r, func() {
		if timer.Stop(); f.duration > 0 {
			timer = time.AfterFunc(f.duration, func() { end(errors.New("--duration has elapsed")) })
		}
		values := "with keys and values"
		if r.started = true; f.noValues {
			values = "without keys and values"
		}
		fmt.Fprintf(a.Stdout, "Recording %s to %s, %s, up to %s. Ctrl-C stops it.\n",
			f.RawEndpoints[0], path, values, humanize.Bytes(size))
	})
	if err != nil {
		return err
	}
	contents := humanize.Bytes(uint64(kept.Bytes))
	if kept.Dropped {
		contents = "the last " + contents
	}
	fmt.Fprintf(a.Stdout, "The recording has ended: %s.\n%s holds %s: \"%s replay %[2]s\" shows what happened.\n",
		escape.Line(kept.Ended), shell.Path(path), contents, a.Program)
	return nil
}

// recordReader is an io.Reader over the recording that a member streams.
type recordReader struct {
	ctx     context.Context
	stream  grpc.ClientStream
	rest    []byte
	started bool
}

func (r *recordReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		var resp usagepb.RecordAnswer
		if err := r.stream.RecvMsg(&resp); err != nil {
			return 0, r.explain(err)
		}
		r.rest = resp.Data
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *recordReader) explain(err error) error {
	switch code := status.Code(err); {
	case r.ctx.Err() != nil:
		return context.Cause(r.ctx)
	case code == codes.Unimplemented:
		return errors.New("this server does not support recording: it is etcd, or an older Balsa")
	case code == codes.Unavailable && r.started:
		return errors.New("the member died, or the connection to it was lost")
	}
	return client.CallError(err, true)
}
