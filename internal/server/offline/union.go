package offline

import (
	"bytes"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// merge adds the keys that another source has, and that s may have lost. They get new revisions.
func (s *Salvaged) merge(other *Salvaged) error {
	const pageKeys = 1000
	var taken, doubtful []string
	for from, more := []byte{0}, true; more; {
		page, err := other.Store.Range(kv.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: pageKeys})
		if err != nil {
			return err
		}
		for _, theirs := range page.KVs {
			from = append(bytes.Clone(theirs.Key), 0)
			if took, err := s.mergeKey(other, theirs); err != nil {
				return err
			} else if !took {
				continue
			}
			if taken = append(taken, string(theirs.Key)); other.isUncertain(theirs.Key, theirs.ModRevision) {
				doubtful = append(doubtful, string(theirs.Key))
			}
		}
		more = page.More
	}
	if len(taken) > 0 {
		isTaken := func(key string) bool { return contains(taken, key) }
		s.Losses.Keys = slices.DeleteFunc(s.Losses.Keys, isTaken)
		s.Losses.Uncertain = append(slices.DeleteFunc(s.Losses.Uncertain, isTaken), doubtful...)
		slices.Sort(s.Losses.Uncertain)
		s.Source += ", " + other.Source
	}
	return nil
}

// mergeKey puts a key from another source into s, if that is the better version.
func (s *Salvaged) mergeKey(other *Salvaged, theirs kv.KeyValue) (bool, error) {
	ours, err := s.Store.Range(kv.RangeRequest{Key: theirs.Key})
	switch exact := !other.isUncertain(theirs.Key, theirs.ModRevision); {
	case err != nil:
		return false, err
	case len(ours.KVs) > 0:
		if !exact || !s.isUncertain(theirs.Key, ours.KVs[0].ModRevision) ||
			bytes.Equal(ours.KVs[0].Value, theirs.Value) {
			return false, nil
		}
	case !contains(s.Losses.Keys, string(theirs.Key)) && !s.isUncertain(theirs.Key, 0): // it was deleted
		return false, nil
	case !exact && other.base <= s.base && !s.mayBeUnreadable(theirs.Key):
		return false, nil // s has all that an older source has, unless it was deleted since
	}
	r, put := replayer{Salvaged: s}, kv.PutRequest{Key: theirs.Key, Value: theirs.Value, Lease: theirs.Lease}
	r.allowWrites()
	response, err := r.apply(kv.Command{Put: &put, Caller: r.root()})
	if errors.Is(response.Err, kv.ErrLeaseNotFound) {
		put.Lease, s.Losses.Metadata = 0, true
		response, err = r.apply(kv.Command{Put: &put, Caller: r.root()})
	}
	return true, errors.Join(err, response.Err)
}

func (s *Salvaged) mayBeUnreadable(key []byte) bool {
	return len(s.found.Ranges) > 0 || contains(s.Losses.Keys, string(key))
}

// isUncertain reports whether a key may be wrong, given its mod revision, or zero if the key is missing.
func (s *Salvaged) isUncertain(key []byte, revision int64) bool {
	l, k := s.Losses, string(key)
	inRange := func(r [2]string) bool { return r[0] <= k && (r[1] == "" || k <= r[1]) }
	mayLackLaterWrite := l.OpenEnd || len(l.Entries) > 0 && revision <= l.Revision
	return mayLackLaterWrite || contains(l.Uncertain, k) || slices.ContainsFunc(l.Ranges, inRange)
}

func contains(sorted []string, key string) bool {
	_, found := slices.BinarySearch(sorted, key)
	return found
}
