package watchcall

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/membudget"
)

// clientWatches counts the watchers of a call for its client, and their memory.
type clientWatches struct {
	clients *clientlimit.Tracker
	client  *clientlimit.Client
	memory  *membudget.WatchMemory
	open    map[int64]int64 // the bytes charged for each watcher, by ID
	slots   int             // the peak number of open watchers
}

func (s *Service) watching(ctx context.Context) clientWatches {
	return clientWatches{clients: s.Clients, client: s.Clients.Of(ctx), memory: s.WatchMemory, open: map[int64]int64{}}
}

// admit charges a new watcher, or returns why it is rejected. The caller then calls created.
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

func (w *clientWatches) canceled(id int64) {
	w.client.Held[clientlimit.Watches].Add(-1)
	w.memory.RemoveWatcher(w.open[id])
	delete(w.open, id)
}

func (w *clientWatches) releaseAll() {
	for id := range w.open {
		w.canceled(id)
	}
	w.memory.RemoveWatcher(int64(w.slots) * membudget.WatcherSlotBytes)
}
