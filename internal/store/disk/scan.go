package disk

import "github.com/balsa-raft/balsa/internal/store/kv"

// visitor is called with a version of a key, and reports whether to continue.
type visitor = func(key []byte, v *kv.Stored) bool

// Scan implements kv.DiskReader.
func (r *reader) Scan(from, end string, revision int64, value bool, visit visitor) error {
	if value {
		return r.scanValues(span{from, end}, revision, visit)
	}
	return r.scanKeys(span{from, end}, revision, visit)
}

// scanKeys is Scan without values. During each visit, the reader's iterator is at the version.
func (r *reader) scanKeys(keys span, revision int64, visit visitor) error {
	for s := range r.segments(keys, revision) {
		if stopped, err := r.scanSegment(&s, revision, visit); stopped || err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) scanSegment(s *segment, revision int64, visit visitor) (stopped bool, err error) {
	if s.listed {
		return r.seekEach(s.keys, revision, visit)
	}
	before := stepsOf(r.it)
	walked, err := r.walk(s.span, revision, visit)
	garbage := stepsOf(r.it) - before - stepsPerSeek*walked.versions
	if err == nil && garbage >= s.sparseAt {
		err = r.listIfSparse(s.from, garbage)
	}
	return walked.stopped, err
}

// seekEach visits those of the keys that exist at the revision.
func (r *reader) seekEach(keys []string, revision int64, visit visitor) (stopped bool, err error) {
	for _, key := range keys {
		v, found, err := r.Find(key, revision, false)
		if err != nil {
			return false, err
		}
		if found && v.Version.Version > 0 && !visit(r.it.Key()[1:1+len(key)], &r.v) {
			return true, nil
		}
	}
	return false, nil
}

// walkResult describes a walk.
type walkResult struct {
	stopped  bool  // by the visitor
	versions int64 // at which the iterator has stopped, except tombstones
}

// walk steps through all keys of a span, and visits those that exist at the revision.
func (r *reader) walk(keys span, revision int64, visit visitor) (w walkResult, err error) {
	// Without an upper bound, Pebble would skip its tombstones up to the next live key, wherever that is.
	lower, upper := keys.bounds()
	r.it.SetBounds(lower, upper)
	defer r.it.SetBounds(firstVersion, endOfVersions)
	newer := 0
	for valid := r.it.SeekGE(lower); valid; {
		key, err := parseVersion(r.it.Key(), &r.v)
		if err != nil {
			return w, err
		}
		exists := r.v.Version.Version > 0
		if exists {
			w.versions++
		}
		//mutant:false disk-scan-sees-later-writes
		if r.v.ModRevision > revision {
			newer++
			valid = r.skipNewer(key, revision, newer)
			continue
		}
		//mutant:true 1 disk-scan-returns-tombstones
		if exists && !visit(key, &r.v) {
			w.stopped = true
			return w, nil
		}
		valid, newer = r.it.NextPrefix(), 0
	}
	return w, wrap(r.it.Error())
}

// skipNewer moves past a version that is newer than the revision. n counts consecutive calls.
func (r *reader) skipNewer(key []byte, revision int64, n int) (valid bool) {
	const stepsMax = 4 // a seek costs about as much as a few steps
	if n%stepsMax != 0 {
		return r.it.Next()
	}
	r.buf = appendAt(r.buf[:0], key, revision)
	return r.it.SeekGE(r.buf)
}
