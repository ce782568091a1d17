package keys

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/job"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const lockUsage = "lock NAME [COMMAND [ARG...]]"

// LockCommand returns "balsa lock".
func LockCommand(a *cli.App) *cobra.Command {
	c, ttl := &client.Client{}, int64(0)
	cmd := &cobra.Command{
		Use:   lockUsage,
		Short: "Acquire a distributed lock, optionally to run a command",
		Long: `Acquire the lock NAME, run COMMAND while holding it, and exit with COMMAND's
exit code. Without COMMAND, print the lock's key and hold the lock until Ctrl-C.

  balsa lock backup -- tar -czf backup.tgz data

COMMAND receives this command's signals, and has the lock's key and revision in
ETCD_LOCK_KEY and ETCD_LOCK_REV. What it has started keeps running after it has
finished.

The lock is lost if its key is deleted, or if no server is reachable for --ttl
seconds. COMMAND and all processes that it has started then receive SIGTERM, and
SIGKILL 10 seconds later. They are also stopped if this command is killed.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || args[0] == "" {
				return cli.InputError("usage: balsa %s", lockUsage)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if ttl < 1 {
				return cli.InputError("--ttl %d: it must be at least 1 second", ttl)
			}
			var runner *job.Runner
			if len(args) > 1 {
				if err := cli.FindCommand(args[1:]); err != nil {
					return err
				}
				var err error
				if runner, err = job.NewRunner(a.Stdout, a.Stderr); err != nil {
					return err
				}
				defer runner.Close()
			}
			return withSession(cmd.Context(), a, c, ttl, func(h *client.Session) error {
				return runLock(a, h, args[0], runner, args[1:])
			})
		},
	}
	cmd.Flags().Int64Var(&ttl, "ttl", 10,
		"TTL of the lock's lease, in seconds")
	client.AddFlags(a, cmd, c)
	return cmd
}

// withSession runs do with a lease, and then releases what the lease holds.
func withSession(ctx context.Context, a *cli.App, c *client.Client, ttl int64, do func(*client.Session) error) error {
	h, err := client.NewSession(ctx, a, c, ttl)
	if err != nil {
		return err
	}
	err = do(h)
	notReleased := h.Release()
	if err == nil {
		return notReleased
	}
	if notReleased != nil {
		cli.PrintError(a.Stderr, notReleased)
	}
	return err
}

func runLock(a *cli.App, h *client.Session, name string, runner *job.Runner, command []string) error {
	got, err := acquire(h, name, nil)
	if err != nil {
		return err
	}
	if len(command) == 0 {
		return hold(a, h, got)
	}
	key := fmt.Sprintf("ETCD_LOCK_KEY=%s", got.key())
	environ := []string{key, fmt.Sprintf("ETCD_LOCK_REV=%d", got.revision)}
	r, err := a.RunCommand(h.Ctx, runner, command, environ, h.Lock(key))
	switch {
	case err != nil && h.Lost():
		return fmt.Errorf("%v, and the lock is %w", err, client.ErrSessionLost)
	case err != nil:
		return err
	case h.Lost() || r.Expired:
		return fmt.Errorf("the lock is %w", client.ErrSessionLost)
	case r.Code != 0:
		return &cli.CommandExitError{Code: r.Code, Signal: r.Signal}
	}
	return nil
}

// acquired is a key that has reached the front of its queue.
type acquired struct {
	*pb.RangeResponse       // the response with the key
	revision          int64 // the revision at which it was at the front
}

func (t *acquired) key() []byte { return t.Kvs[0].Key }

// acquire adds a key with a value to the queue called name, and returns once that key is at the front.
func acquire(h *client.Session, name string, value []byte) (*acquired, error) {
	cluster := &client.Remote{Conn: h.Conn}
	queue := concurrency.NewQueue(cluster, name)
	position, err := queue.Join(h.Ctx, h.LeaseID, value)
	if err == nil && !position.First {
		err = queue.Wait(h.Ctx, position)
	}
	var got *pb.RangeResponse
	if err == nil {
		got, err = cluster.Range(h.Ctx, &pb.RangeRequest{Key: position.Key})
	}
	switch {
	case h.Lost() || err == nil && len(got.Kvs) == 0:
		return nil, fmt.Errorf("the position in the queue is %w", client.ErrSessionLost)
	case errors.Is(err, context.Canceled):
		return nil, errors.New("interrupted while waiting in the queue")
	}
	if err != nil {
		return nil, err
	}
	h.Guard(func(ctx context.Context) error { return queue.AwaitRemoval(ctx, position) })
	// The key was at the front as soon as it was created, which is before the revision of the read.
	if position.First {
		return &acquired{got, position.Header.GetRevision()}, nil
	}
	return &acquired{got, got.GetHeader().GetRevision()}, nil
}

// hold prints the key of a lock or a leadership, and holds it until the command is stopped.
func hold(a *cli.App, h *client.Session, got *acquired) error {
	if err := client.NewPrinter(a, h.Client).Get(got.RangeResponse); err != nil {
		return err
	}
	<-h.Ctx.Done()
	if h.Lost() {
		return client.ErrSessionLost
	}
	return nil
}
