package watchcall

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/admit"
)

// clientWatches counts the watchers of a call for its client, and their memory.
type clientWatches struct {
	clients     *admit.Tracker
	client      *admit.Client
	memory      admit.ClientWatchMemory
	open, slots int // the current and the peak number of watchers
}

func (s *Service) watching(ctx context.Context) clientWatches {
	client := s.clients.Of(ctx)
	return clientWatches{clients: s.clients, client: client, memory: s.watchMemory.For(&client.Ledger)}
}

func (w *watcher) bytes() int64 { return admit.WatcherCost(w.request.Key, w.request.RangeEnd) }

// admit charges a new watcher, or returns why it is rejected. Its slot in the maps stays charged until close.
func (w *clientWatches) admit(added *watcher) error {
	err := w.clients.Take(w.client, admit.Watches, 1)
	if err == nil {
		if err = w.memory.AddWatcher(added.bytes()); err != nil {
			w.client.Held[admit.Watches].Add(-1)
		}
	}
	if err != nil {
		return errors.New(status.Convert(err).Message()) // a rejected watch has only a text, and no code
	}
	if w.open++; w.open > w.slots {
		w.slots++
	} else {
		w.memory.RemoveWatcher(admit.WatcherSlotBytes)
	}
	return nil
}

func (w *clientWatches) release(removed *watcher) {
	w.open--
	w.client.Held[admit.Watches].Add(-1)
	w.memory.RemoveWatcher(removed.bytes() - admit.WatcherSlotBytes)
}

func (w *clientWatches) close() { w.memory.RemoveWatcher(int64(w.slots) * admit.WatcherSlotBytes) }
