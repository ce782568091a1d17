package watch

import "cmp"

// keyRange is a single key, or the keys [key, end).
type keyRange struct {
	key, end string
	single   bool
}

// isNarrower compares two ranges that have a key in common.
func (r *keyRange) isNarrower(other *keyRange) bool {
	if r.single || other.single {
		return r.single
	}
	return r.key > other.key || r.key == other.key && r.end != unbounded && before(r.end, other.end)
}

// selection is which events a watcher wants, and whether they have previous values.
type selection struct {
	keyRange
	previous          bool
	noPuts, noDeletes bool
}

func (r *Request) selection() (selection, error) {
	s := selection{
		keyRange: keyRange{key: cmp.Or(string(r.Key), "\x00"), end: string(r.RangeEnd)},
		previous: r.Previous, noPuts: r.NoPuts, noDeletes: r.NoDeletes,
	}
	switch {
	case s.end == "":
		s.single = true
	case s.end == "\x00":
		s.end = unbounded
	case s.end <= s.key:
		return s, ErrEmptyRange
	}
	return s, nil
}

// accepts reports whether the filters pass a put or a delete.
func (s *selection) accepts(deleted bool) bool {
	return deleted && !s.noDeletes || !deleted && !s.noPuts
}

func (s *selection) covers(key string) bool {
	return key == s.key || !s.single && key > s.key && before(key, s.end)
}

// interest is the hub's subscription for all watchers of a stream that have the same selection. So their number does
// not slow down the hub.
type interest struct {
	selection
	stream *Stream

	// The hub's lock guards these fields.
	watchers int
	synced   set[*watcher] // those that read the tail
	tailFrom int64         // from this revision on, the tail has all its events after the stream's cursor
}

// eviction is a synced watcher, and the revision of its first unread event, which the tail does not have.
type eviction struct {
	*watcher
	revision int64
}

// evict records that the tail lacks unread events of the revisions [from, to].
func (i *interest) evict(from, to int64) {
	i.tailFrom = max(i.tailFrom, to+1)
	i.synced.removeFunc(func(w *watcher) bool {
		if w.next > to {
			return false
		}
		i.stream.evicted = append(i.stream.evicted, eviction{w, max(w.next, from)})
		return true
	})
}

// register subscribes a watcher to the events after h.notified. The caller holds the lock.
func (h *Hub) register(s *Stream, w *watcher, sel selection) {
	if h.streams[s] > 0 { // or each of many clients that watch one prefix would visit all the others
		h.interests.visit(sel.key, func(i *interest) {
			if i.stream == s && i.selection == sel {
				w.interest = i
			}
		})
	}
	if w.interest == nil {
		w.interest = &interest{selection: sel, stream: s, tailFrom: h.notified + 1}
		h.interests.add(sel.key, sel.end, sel.single, w.interest)
	}
	w.interest.watchers++
	h.counters.watchers.Add(1)
	h.streams[s]++
	if w.previous {
		h.previous++
	}
}

func (h *Hub) unregister(w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := w.interest
	i.synced.remove(w)
	i.watchers--
	h.counters.watchers.Add(-1)
	h.streams[i.stream]--
	if i.watchers == 0 {
		h.interests.remove(i.key, i.end, i.single, i)
	}
	if h.streams[i.stream] == 0 {
		delete(h.streams, i.stream)
	}
	if w.previous {
		h.previous--
	}
}
