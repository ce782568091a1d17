package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// Options are the arguments of Start.
type Options struct {
	Server *loader.Server // after its Configure
	// Notifier, if not nil, is notified of each change of the member's state.
	Notifier Notifier
	// BindsAtOnce makes Start fail for a port that is in use. Otherwise a member that first waits, for etcd to exit or
	// for its peers, finds that out later.
	BindsAtOnce bool
	// Finish, if not nil, gets the error with which the member has stopped, or nil. The Service reports its result.
	Finish func(error) error
	// BoundShutdown, if not nil, runs in a goroutine after the wait of --shutdown-quorum-wait. It may end the process
	// if the rest of the shutdown hangs.
	BoundShutdown func(closed <-chan struct{})
}

// Service is a supervised member that runs in the background. embed.Server documents its methods.
type Service struct {
	member     *tracker
	stop       context.CancelFunc
	beforeStop func()        // runs once, in Close
	failed     chan error    // see Err
	done       chan struct{} // closed when everything is released
	err        error         // valid once done is closed
}

// Start returns once the member runs, or has started to migrate, restore or wait. ctx bounds only this call.
func Start(ctx context.Context, o Options) (*Service, error) {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	s := &Service{member: newTracker(o), stop: stop, failed: make(chan error, 1), done: make(chan struct{})}
	s.beforeStop = sync.OnceFunc(func() {
		s.member.awaitSafeStop()
		if o.BoundShutdown != nil && o.Server.ShutdownQuorumWait > 0 {
			go o.BoundShutdown(s.done)
		}
	})
	if ctx.Err() != nil {
		stop() // or the member could change its directory before the select below
	}
	go s.run(running, o)
	select {
	case <-s.member.started:
		return s, nil
	case <-s.done:
	case <-ctx.Done():
	}
	return nil, cmp.Or(s.Close(), ctx.Err())
}

func (s *Service) run(ctx context.Context, o Options) {
	defer close(s.done)
	defer close(s.failed)
	defer s.stop()
	s.err = s.supervise(ctx, o)
	if o.Finish != nil {
		s.err = o.Finish(s.err)
	}
	if s.err != nil {
		s.failed <- s.err
	}
}

// supervise runs the member until ctx is done, or until it needs an operator.
func (s *Service) supervise(ctx context.Context, o Options) error {
	c := o.Server
	c.Application.Ready = s.member.ready
	if c.Archive != nil {
		defer archive.CloseIdle(c.Archive.Store) // a restore may have used it, although the member never ran
	}
	ports := waiting.NewPorts(&c.Settings, c.Deps, s.member.Waiting)
	defer ports.Close()
	if o.BindsAtOnce {
		if err := ports.Bind(); err != nil {
			return err
		}
	}
	defer s.member.watching.Wait()
	return (&supervisor{Server: c, ports: ports, notifier: s.member}).run(ctx)
}

func (s *Service) Ready() <-chan struct{} { return s.member.ready }
func (s *Service) Err() <-chan error      { return s.failed }
func (s *Service) Done() <-chan struct{}  { return s.done }
func (s *Service) ClientURLs() []string   { return s.member.clientURLs() }
func (s *Service) Status() balsa.Status   { return s.member.status() }

// Running returns the member's current run, or nil.
func (s *Service) Running() *instance.Server {
	running, _ := s.member.current()
	return running
}

func (s *Service) Close() error {
	s.beforeStop()
	s.stop()
	<-s.done
	return s.err
}

func (s *Service) Dial(ctx context.Context, address string) (net.Conn, error) {
	for {
		running, started := s.member.current()
		if running != nil {
			conn, err := running.Dial(ctx, address)
			if !errors.Is(err, net.ErrClosed) {
				return conn, err
			}
		}
		select {
		case <-started:
		case <-s.done:
			return nil, fmt.Errorf("this member has stopped: %w", errors.Join(net.ErrClosed, s.err))
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
