package watch

// responseBytesMax is the size up to which several revisions are combined in a response. Many clients accept no more
// than 4 MiB. A single revision is not split, unless the watcher accepts fragments.
const responseBytesMax = 128 << 10

// respond returns the next response for a watcher that has events, and removes these events from the watcher.
func (s *Stream) respond(w *watcher) Response {
	if len(w.events) == 0 {
		s.unpack(w)
	}
	n, bytes := w.revisionEnd(0)
	// etcd's Go client gives merged fragments the first one's header, which no event may be newer than.
	for n < len(w.events) && !w.inFragments {
		end, more := w.revisionEnd(n)
		if bytes+more > responseBytesMax {
			break
		}
		n, bytes = end, bytes+more
	}
	fragment := false
	if w.fragments && bytes > s.fragmentBytes {
		n, bytes, fragment = w.cut(s.fragmentBytes)
	}
	r := Response{
		ID: w.id, Revision: w.events[n-1].Revision, Events: w.events[:n:n], Bytes: bytes, Previous: w.previous,
		Fragment: fragment,
	}
	w.responded, w.inFragments = true, fragment
	w.pending -= n
	s.pending -= n
	s.hub.counters.events.Add(uint64(n))
	if w.events = w.events[n:]; len(w.events) == 0 {
		w.events = nil
	}
	return r
}

// revisionEnd returns the index after the last event of event i's revision, and the size of the events from i to there.
func (w *watcher) revisionEnd(i int) (end, bytes int) {
	revision := w.events[i].Revision
	for end = i; end < len(w.events) && w.events[end].Revision == revision; end++ {
		bytes += w.events[end].fieldBytes(w.previous)
	}
	return end, bytes
}

// cut returns how many events fit into bytesMax bytes, at least one. It also returns how many bytes they take, and
// whether more events of the same revision follow.
func (w *watcher) cut(bytesMax int) (n, bytes int, more bool) {
	for n < len(w.events) {
		next := w.events[n].fieldBytes(w.previous)
		if n > 0 && bytes+next > bytesMax {
			break
		}
		n, bytes = n+1, bytes+next
	}
	return n, bytes, n < len(w.events) && w.events[n].Revision == w.events[n-1].Revision
}
