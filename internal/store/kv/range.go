package kv

import (
	"bytes"
	"cmp"
	"context"
	"slices"
)

// Range reads keys. Any goroutine may call it at any time, and it sees the store as it is between two commands.
// The values in the response belong to the store and must not be changed. Errors are ErrEmptyKey,
// ErrInvalidSortOption, ErrCompacted and ErrFutureRevision.
func (s *Store) Range(r RangeRequest) (RangeResponse, error) {
	return s.RangeContext(context.Background(), r)
}

// RangeContext is Range for a server request. If ctx has a budget.Account, the response is charged to it as it is
// built, and the read fails when the budget is exhausted.
func (s *Store) RangeContext(ctx context.Context, r RangeRequest) (RangeResponse, error) {
	v, err := s.beginRange(&r)
	if err != nil {
		return RangeResponse{}, err
	}
	defer v.end()
	v.meter.ctx = ctx
	s.counters.ranges.Add(1)
	response := v.rangeKeys(&r)
	if err := cmp.Or(v.err, v.meter.err); err != nil {
		return RangeResponse{}, err
	}
	return response, nil
}

// beginRange opens the view that serves a request, or fails if the request cannot be served. The caller ends
// the view.
func (s *Store) beginRange(r *RangeRequest) (view, error) {
	if err := r.Check(); err != nil {
		return view{}, err
	}
	v := s.begin()
	// A negative revision means the latest here, but is taken literally in a transaction. Both match etcd.
	r.Revision = max(0, r.Revision)
	if err := v.checkRevision(r); err != nil {
		v.end()
		return view{}, err
	}
	return v, nil
}

// revisionOf returns the revision at which the view serves a request.
func (v *view) revisionOf(r *RangeRequest) int64 {
	if r.Revision > 0 {
		return r.Revision
	}
	return v.current
}

// checkRevision checks that the view can serve the requested revision.
func (v *view) checkRevision(r *RangeRequest) error {
	switch {
	case r.Revision == 0:
		return nil
	case r.Revision > v.current:
		return ErrFutureRevision
	//mutant:false kv-compacted-revision-served
	case r.Revision < v.compacted:
		return ErrCompacted
	}
	return nil
}

// rangeKeys serves a request that has passed Check and checkRevision.
func (v *view) rangeKeys(r *RangeRequest) RangeResponse {
	v.ops++
	if len(r.RangeEnd) == 0 {
		return v.rangeKey(r)
	}
	return v.rangeMany(*r) // a copy, so that the request for one key stays on the stack
}

// rangeKey is rangeKeys for one key, which needs no closure, sorting or limit.
func (v *view) rangeKey(r *RangeRequest) RangeResponse {
	response := RangeResponse{Revision: v.current}
	ver := v.at(r.Key, v.revisionOf(r), !r.KeysOnly && !r.CountOnly)
	if ver.tombstone() {
		return response
	}
	if response.Count = 1; r.KeysOnly {
		ver.value = nil
	}
	if !r.CountOnly && r.Accepts(new(ver.toVersion())) && v.meter.hold(keyCost(len(r.Key), len(ver.value))) {
		response.KVs = []KeyValue{ver.keyValue(bytes.Clone(r.Key))}
	}
	return response
}

func (v *view) rangeMany(r RangeRequest) RangeResponse {
	response := RangeResponse{Revision: v.current}
	v.collect(&r, &response)
	if len(response.KVs) > scanChunk && !r.inOrder() && !v.applying {
		v.sortInTurns(&r, response.KVs)
	} else {
		r.sort(response.KVs)
	}
	if r.Limit > 0 && int64(len(response.KVs)) > r.Limit {
		clear(response.KVs[r.Limit:])
		response.KVs = response.KVs[:r.Limit]
		response.More = true
	}
	if r.KeysOnly {
		for i := range response.KVs {
			response.KVs[i].Value = nil
		}
	} else if r.loadsValuesLast() {
		v.loadValues(response.KVs, v.revisionOf(&r))
	}
	return response
}

// lateValuesMax is the highest limit at which a seek for each value costs less than a scan of values that are dropped.
const lateValuesMax = 128

// loadsValuesLast reports whether the scan reads no values, because the response has only a few of the scanned keys.
func (r *RangeRequest) loadsValuesLast() bool {
	return r.SortTarget != SortByValue && r.Limit <= lateValuesMax && r.kvsToHold() < r.kvsToCollect()
}

func (v *view) loadValues(kvs []KeyValue, revision int64) {
	for i := 0; i < len(kvs) && v.err == nil && v.meter.building(); i++ {
		if value := v.at(kvs[i].Key, revision, true).value; v.meter.hold(int64(len(value))) {
			kvs[i].Value = slices.Clip(value)
		}
	}
}

// collect gathers the keys and values of a range, before sorting and Limit are applied, and counts its keys.
func (v *view) collect(r *RangeRequest, response *RangeResponse) {
	revision, keep := v.revisionOf(r), r.kvsToCollect()
	if keep == 0 {
		response.Count = v.count(r.Key, r.RangeEnd, revision)
		return
	}
	var copies arena
	held, order, isPruned := r.kvsToHold(), r.order(), false
	values, copiesValues := r.readsValues() && !r.loadsValuesLast(), v.lendsValues()
	v.keysWanted = keep
	v.scanStored(r.Key, r.RangeEnd, revision, values, func(key []byte, s *Stored) bool {
		response.Count++
		kv := keyValueOf(key, &s.Version)
		if !r.Accepts(&s.Version) || isPruned && order(kv, response.KVs[r.Limit]) > 0 {
			return true
		}
		if !v.meter.hold(keyCost(len(key), len(kv.Value))) {
			return false
		}
		if held < keep {
			copies = arena{} // a retained key would keep a whole block of dropped keys alive
		}
		if kv.Key = append(copies.alloc(len(key)), key...); copiesValues {
			kv.Value = append(copies.alloc(len(kv.Value)), kv.Value...)
		}
		response.KVs = appendDoubling(response.KVs, kv)
		if held < keep && int64(len(response.KVs)) == held {
			response.KVs, isPruned = v.prune(r, response.KVs), true
		}
		return int64(len(response.KVs)) < keep
	})
	v.keysWanted = 0
	if int64(len(response.KVs)) == keep {
		last := response.KVs[keep-1].Key
		response.Count += v.count(append(last[:len(last):len(last)], 0), r.RangeEnd, revision)
	}
}

func (r *RangeRequest) readsValues() bool { return !r.KeysOnly || r.SortTarget == SortByValue }

// prune sorts kvs and drops the keys beyond Limit+1. Each value is a copy, and a range can be larger than memory.
func (v *view) prune(r *RangeRequest, kvs []KeyValue) []KeyValue {
	r.sort(kvs)
	dropped := kvs[r.Limit+1:]
	for i := range dropped {
		v.meter.held -= keyCost(len(dropped[i].Key), len(dropped[i].Value))
	}
	clear(dropped)
	return kvs[:r.Limit+1]
}

// kvsToHold is how many of the collected keys are in memory at a time: about twice the limit.
func (r *RangeRequest) kvsToHold() int64 {
	if r.Limit <= 0 || r.Limit > 1<<60 {
		return r.kvsToCollect()
	}
	return min(r.kvsToCollect(), 2*r.Limit+4)
}

// kvsToCollect returns how many matching keys the scan must collect. Without a sort order or filters it is one more
// than the limit, to determine More. As in etcd, that also holds for a sort target without an order, although the
// result is then sorted.
func (r *RangeRequest) kvsToCollect() int64 {
	const all = 1<<63 - 1
	switch {
	case r.CountOnly:
		return 0
	case r.Limit <= 0 || r.Limit == all || r.SortOrder != SortNone && !r.inOrder() || r.HasFilters():
		return all
	}
	return r.Limit + 1
}

// inOrder reports whether the requested order is the scan order: ascending by key.
func (r *RangeRequest) inOrder() bool { return r.SortTarget == SortByKey && r.SortOrder != SortDescend }

// HasFilters reports whether Accepts may reject a version.
func (r *RangeRequest) HasFilters() bool {
	return r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0
}

// Accepts reports whether a version passes the filters.
func (r *RangeRequest) Accepts(v *Version) bool {
	within := func(n, lower, upper int64) bool { return (lower == 0 || n >= lower) && (upper == 0 || n <= upper) }
	return within(v.ModRevision, r.MinModRevision, r.MaxModRevision) &&
		within(v.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
}

// sort sorts kvs, unless the request wants them in the order of the scan.
func (r *RangeRequest) sort(kvs []KeyValue) {
	if !r.inOrder() {
		slices.SortFunc(kvs, r.order())
	}
}

// order breaks ties by ascending key. A stable sort would have the same result, and take several times as long.
func (r *RangeRequest) order() func(a, b KeyValue) int {
	sign, target := 1, r.SortTarget
	if r.SortOrder == SortDescend {
		sign = -1
	}
	return func(a, b KeyValue) int {
		if order := compareBy(target, &a, &b); order != 0 {
			return sign * order
		}
		return bytes.Compare(a.Key, b.Key)
	}
}

func compareBy(target SortTarget, a, b *KeyValue) int {
	switch target {
	case SortByVersion:
		return cmp.Compare(a.Version, b.Version)
	case SortByCreate:
		return cmp.Compare(a.CreateRevision, b.CreateRevision)
	case SortByMod:
		return cmp.Compare(a.ModRevision, b.ModRevision)
	case SortByValue:
		return bytes.Compare(a.Value, b.Value)
	default:
		return bytes.Compare(a.Key, b.Key)
	}
}

// keyValue converts the version to a KeyValue. It shares the value, which is immutable.
func (v *version) keyValue(key []byte) KeyValue { return keyValueOf(key, new(v.toVersion())) }

func keyValueOf(key []byte, v *Version) KeyValue {
	return KeyValue{
		Key: key, Value: v.Value, CreateRevision: v.CreateRevision, ModRevision: v.ModRevision, Version: v.Version,
		Lease: v.Lease,
	}
}
