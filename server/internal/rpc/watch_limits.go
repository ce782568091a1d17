package rpc

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
)

// clientWatches counts the watchers of a call for its client, and their memory. It belongs to the call's goroutine.
type clientWatches struct {
	clients *clientlimit.Tracker
	client  *clientlimit.Client
	memory  *membudget.WatchMemory
	open    map[int64]int64 // the bytes charged for each watcher, by ID
	slots   int             // the peak number of open watchers
}

func (s *watchService) watching(ctx context.Context) clientWatches {
	return clientWatches{clients: s.Clients, client: s.Clients.Of(ctx), memory: s.WatchMemory, open: map[int64]int64{}}
}

// admit charges a new watcher, or returns why it is rejected. The caller then calls created or undo.
func (w *clientWatches) admit(bytes int64) error {
	err := w.clients.Take(w.client, clientlimit.Watches, 1)
	if err == nil {
		if err = w.memory.AddWatcher(bytes); err != nil {
			w.client.Held[clientlimit.Watches].Add(-1)
		}
	}
	if err != nil {
		return errors.New(status.Convert(err).Message()) // a rejected watch has only a text, and no code
	}
	return nil
}

// created records the id of a watcher. Its slot in the stream's maps stays charged until the call ends.
func (w *clientWatches) created(id, bytes int64) {
	w.open[id] = bytes - membudget.WatcherSlotBytes
	if len(w.open) > w.slots {
		w.slots++
	} else {
		w.memory.RemoveWatcher(membudget.WatcherSlotBytes)
	}
}

func (w *clientWatches) undo(bytes int64) {
	w.client.Held[clientlimit.Watches].Add(-1)
	w.memory.RemoveWatcher(bytes)
}

// observe inspects every response, because a watcher can be canceled for several reasons.
func (w *clientWatches) observe(r *pb.WatchResponse) {
	if r.Canceled && !r.Created {
		w.undo(w.open[r.WatchId])
		delete(w.open, r.WatchId)
	}
}

func (w *clientWatches) releaseAll() {
	for _, bytes := range w.open {
		w.undo(bytes)
	}
	w.memory.RemoveWatcher(int64(w.slots) * membudget.WatcherSlotBytes)
}
