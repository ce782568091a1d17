package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// running is the set of members that have been started.
type running struct {
	cluster   *Cluster
	out       io.Writer
	members   []*starter.Service // complete once startAll has returned
	exits     chan memberExit
	remaining int // members whose exit has not been received
}

type memberExit struct {
	name string
	err  error
}

func newRunning(d *Cluster, out io.Writer, size int) *running {
	return &running{cluster: d, out: out, exits: make(chan memberExit, size)}
}

// startAll returns once each member is ready or has been removed, or when ctx is done.
func (r *running) startAll(ctx context.Context, configs []*loader.Server) error {
	// A new replica can start only once the others have added it.
	if err := r.start(ctx, slices.DeleteFunc(slices.Clone(configs), isNewReplica)); err != nil || ctx.Err() != nil {
		return err
	}
	for _, c := range configs {
		if !isNewReplica(c) {
			continue
		}
		if err := r.addReplica(ctx, c); err != nil || ctx.Err() != nil {
			return err
		}
		if err := r.start(ctx, []*loader.Server{c}); err != nil {
			return err
		}
	}
	ready := make(chan struct{})
	go func() {
		defer close(ready)
		for _, m := range r.members {
			select {
			case <-m.Ready():
			case <-m.Done():
			}
		}
	}()
	return r.await(ctx, ready)
}

// start starts members concurrently, because those of a new cluster wait for each other.
func (r *running) start(ctx context.Context, configs []*loader.Server) (failed error) {
	started, errs := make([]*starter.Service, len(configs)), make([]error, len(configs))
	var starting sync.WaitGroup
	for i, c := range configs {
		starting.Go(func() {
			if errs[i] = c.Validate(); errs[i] == nil {
				started[i], errs[i] = starter.Start(ctx, starter.Options{Server: c})
			}
		})
	}
	starting.Wait()
	for i, m := range started {
		name := configs[i].Name
		if m == nil {
			if failed == nil && ctx.Err() == nil {
				failed = fmt.Errorf("member %s: %w", name, errs[i])
			}
			continue
		}
		r.members = append(r.members, m)
		r.remaining++
		go func() { r.exits <- memberExit{name, <-m.Err()} }()
	}
	return failed
}

// await waits until ctx is done or until is closed. It fails if a member fails. A removed member is not restarted, and
// the others keep running.
func (r *running) await(ctx context.Context, until <-chan struct{}) error {
	for {
		select {
		case e := <-r.exits:
			if err := r.handleExit(e); err != nil {
				return err
			}
		case <-until:
			if r.countRunning() >= r.remaining { // otherwise an exit is on its way
				return nil
			}
			if err := r.handleExit(<-r.exits); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (r *running) handleExit(e memberExit) error {
	if r.remaining--; condition.Of(e.err) != condition.Removed || r.remaining == 0 {
		return fmt.Errorf("member %s has stopped: %v", e.name, e.err) // %v drops the server's exit code
	}
	fmt.Fprintf(r.out, "Member %s was removed. The others keep running.\n", e.name)
	return os.WriteFile(r.cluster.removedMarker(e.name), nil, 0o600)
}

// countRunning counts the members that have not stopped permanently.
func (r *running) countRunning() (n int) {
	for _, m := range r.members {
		select {
		case <-m.Done():
		default:
			n++
		}
	}
	return n
}

// any returns a running server, or nil.
func (r *running) any() *instance.Server {
	for _, m := range r.members {
		if s := m.Running(); s != nil && s.Err() == nil {
			return s
		}
	}
	return nil
}

func (r *running) status() node.Status {
	if s := r.any(); s != nil {
		return s.Status()
	}
	return node.Status{}
}

// stop closes the members concurrently: each waits for in-flight requests that may need the others.
func (r *running) stop() (err error) {
	for _, m := range r.members {
		go m.Close() // its error arrives in exits
	}
	for ; r.remaining > 0; r.remaining-- {
		err = errors.Join(err, (<-r.exits).err)
	}
	return err
}
