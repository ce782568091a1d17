package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/supervisor"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/server"
)

// running is the members, each under a supervisor.
type running struct {
	cluster *Cluster
	out     io.Writer
	servers []atomic.Pointer[server.Server] // the latest of each member
	ready   chan struct{}                   // closed when each member has been ready, or has ended
	ended   chan ending
	left    int // members whose ending has not been received
	cancel  context.CancelFunc
}

type ending struct {
	name string
	err  error
}

type member struct{ *server.Server }

func (m member) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-m.Done():
		return m.Err()
	}
}

// supervise takes over the servers, which were opened with configs. They run until stop is called.
func (d *Cluster) supervise(
	ctx context.Context, out io.Writer, configs []server.Config, open []*server.Server,
) *running {
	r := &running{
		cluster: d, out: out, servers: make([]atomic.Pointer[server.Server], len(open)), ready: make(chan struct{}),
		ended: make(chan ending, len(open)), left: len(open),
	}
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	var starting sync.WaitGroup
	for i, config := range configs {
		starting.Add(1)
		started := sync.OnceFunc(starting.Done)
		r.servers[i].Store(open[i])
		start := func(ctx context.Context) (_ supervisor.Member, err error) {
			s := open[i]
			if open[i] = nil; s == nil {
				if s, err = server.Open(ctx, config); err != nil {
					return nil, err
				}
			}
			r.servers[i].Store(s)
			go func() {
				select {
				case <-s.Ready():
					started()
				case <-s.Done():
				}
			}()
			return member{s}, nil
		}
		go func() {
			defer started()
			s := supervisor.Supervisor{Config: config, Notifier: systemd.None(), Start: start}
			r.ended <- ending{config.Name, s.Run(ctx)}
		}()
	}
	go func() { starting.Wait(); close(r.ready) }()
	return r
}

// await waits until ctx ends or until is closed. It fails if a member does. If one is removed, the others keep running,
// and it is not started again.
func (r *running) await(ctx context.Context, until <-chan struct{}) error {
	for {
		select {
		case e := <-r.ended:
			if r.left--; !errors.Is(e.err, balsa.ErrRemoved) || r.left == 0 {
				return fmt.Errorf("member %s has stopped: %v", e.name, e.err) // without a server's exit code
			}
			fmt.Fprintf(r.out, "Member %s was removed. The others keep running.\n", e.name)
			if err := os.WriteFile(r.cluster.removedMarker(e.name), nil, 0o600); err != nil {
				return err
			}
		case <-until:
			if len(r.ended) == 0 {
				return nil
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// any returns a running server, or else the first.
func (r *running) any() *server.Server {
	for i := range r.servers {
		if s := r.servers[i].Load(); s.Err() == nil {
			return s
		}
	}
	return r.servers[0].Load()
}

func (r *running) stop() (err error) {
	for r.cancel(); r.left > 0; r.left-- {
		err = errors.Join(err, (<-r.ended).err)
	}
	return err
}
