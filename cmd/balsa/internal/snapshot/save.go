package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

func saveCommand(a *cli.App) *cobra.Command {
	s := &saver{app: a, client: &client.Client{}, Download: backup.Download{IsLocal: a.Tool != ""}}
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Back up a running cluster to a file",
		Long: `Save a consistent snapshot of a running cluster, with its history and leases.
The cluster keeps serving meanwhile. FILE appears only after it is complete,
verified and synced to disk. It has etcd's format, so etcdutl reads it too.

The snapshot has every write that was acknowledged before the command started.
If no endpoint reaches a leader that confirms this, the command fails. With
--local it saves the member's own state instead, and the file says that it is
unconfirmed.

If FILE is "-", the snapshot is verified in TMPDIR, and then written to standard
output. A pipe or a character device is written in the same way.`,
		Args: cli.ArgCount(1, 1, "snapshot save FILE [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("command-timeout") {
				s.client.Timeout = client.NoTimeout
			}
			return s.run(cmd.Context(), args[0])
		},
	}
	if a.Tool == "" {
		cmd.Flags().BoolVar(&s.IsLocal, "local", false, "accept a member's own state if it has no quorum")
	}
	client.AddFlags(a, cmd, s.client)
	return cmd
}

// saver is one run of "snapshot save".
type saver struct {
	app    *cli.App
	client *client.Client
	backup.Download
}

func (s *saver) run(ctx context.Context, path string) error {
	// Standard output is for containers: "kubectl cp" needs tar, which the images lack.
	if path == "-" && s.app.Tool == "" {
		return s.saveToStream(ctx, s.app.Stdout)
	}
	if !osfile.IsStream(path) {
		return s.saveToFile(ctx, path)
	}
	if isSameFile(s.app.Stdout, path) { // a message would become a part of the snapshot
		return s.saveToStream(ctx, s.app.Stdout)
	}
	f, err := cli.OpenOutput(ctx, path, os.O_APPEND)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.saveToOpened(ctx, f), f.Close()); err != nil {
		return err
	}
	s.printSaved(path)
	return nil
}

// saveToOpened saves to a stream that was given by name. /dev/fd/N may lead to a regular file.
func (s *saver) saveToOpened(ctx context.Context, f *os.File) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return s.saveToStream(ctx, f)
	case info.Size() > 0: // neither its content nor the snapshot could be read afterwards
		return cli.InputError("%s leads to a file that is not empty: give the file's own name to replace it", f.Name())
	}
	if err := s.saveToStream(ctx, f); err != nil {
		return err
	}
	return f.Sync()
}

func isSameFile(w io.Writer, path string) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	open, errOpen := f.Stat()
	named, errNamed := os.Stat(path)
	return errOpen == nil && errNamed == nil && os.SameFile(open, named)
}

func (s *saver) saveToStream(ctx context.Context, w io.Writer) error {
	if s.app.IsTerminal(w) {
		return cli.InputError(`a terminal would corrupt the snapshot: redirect the output, and omit -t from "exec"`)
	}
	return offline.WithTempDir(ctx, func(dir string) error {
		path := filepath.Join(dir, "snapshot.db")
		if err := s.download(ctx, path); err != nil {
			return err
		}
		s.warn("the snapshot")
		f, err := osfile.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_ = osfile.Remove(path) // or SIGPIPE would leave the keys behind
		_ = osfile.Remove(dir)
		if _, err := io.Copy(w, f); err != nil {
			// With %w, a full target would get advice about TMPDIR.
			return fmt.Errorf("%v: the output is incomplete, so discard it", err)
		}
		return nil
	})
}

func (s *saver) saveToFile(ctx context.Context, path string) error {
	if err := s.download(ctx, path); err != nil {
		return err
	}
	s.warn(path)
	s.printSaved(path)
	return nil
}

func (s *saver) printSaved(path string) {
	a, path := s.app, escape.Line(path)
	if a.Tool != "" {
		a.ToolLog("info", "saved", nil)
		fmt.Fprintf(a.Stdout, "Snapshot saved at %s\n", path)
		if s.ServerVersion != "" {
			fmt.Fprintln(a.Stdout, "Server version", s.ServerVersion)
		}
		return
	}
	verdict := "verified"
	if s.Info.Unconfirmed || s.IsUnchecked() {
		verdict = "unconfirmed"
	}
	// The first line is etcdctl's.
	fmt.Fprintf(a.Stdout, "Snapshot saved at %s\nRevision %d, %s, %s. \"%s snapshot restore\" creates a cluster "+
		"from it.\n", path, s.Info.Revision, humanize.Bytes(uint64(s.Info.Bytes)), verdict, a.Program)
}

func (s *saver) warn(name string) {
	offlinecli.WarnOfDoubts(s.app, name, s.Info)
	if s.IsUnchecked() && s.app.Tool == "" {
		cli.Warnf(s.app.Stderr, "%s is unconfirmed, and may lack acknowledged writes. This server cannot "+
			"record that in the file, so say it in the file's name.", name)
	}
}

// download saves the snapshot of the first endpoint that has an acceptable one.
func (s *saver) download(ctx context.Context, path string) error {
	isInDoubt := false
	err := s.client.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		err := s.downloadFrom(ctx, conn, path)
		var serverErr interface{ GRPCStatus() *status.Status }
		isFromServer := errors.As(err, &serverErr)
		switch {
		case errors.Is(err, backup.ErrUnconfirmed):
			isInDoubt = true
			return status.Error(codes.Unavailable, err.Error())
		case isFromServer && serverErr.GRPCStatus().Code() == codes.FailedPrecondition && s.app.Tool == "":
			// The member is degraded. Call tries the next endpoint only after Unavailable.
			return status.Error(codes.Unavailable, serverErr.GRPCStatus().Message())
		case isFromServer:
			return serverErr.GRPCStatus().Err() // unwrapped, because callers match its message
		}
		return err
	})
	switch {
	case err == nil || !isInDoubt || ctx.Err() != nil:
		return err
	case s.app.AsEtcdctl: // with several endpoints; a script for etcdctl cannot pass --local
		s.IsLocal = true
		return s.download(ctx, path)
	}
	return fmt.Errorf("%w\nNothing was saved, because the snapshot may lack acknowledged writes. Add the other "+
		"members to --endpoints. If the cluster has lost its quorum, add --local to save a member's own state", err)
}

func (s *saver) downloadFrom(ctx context.Context, conn *grpc.ClientConn, path string) error {
	progress := cli.NewProgress(s.app)
	defer progress.Clear()
	s.Progress = func(done, total int64) { progress.Step("saving "+path, done, total) }
	s.ConfirmTimeout = s.client.Timeout / time.Duration(2*len(s.client.Endpoints)) // leaves time for the others
	return s.Save(ctx, conn, path)
}
