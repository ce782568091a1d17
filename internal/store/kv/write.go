package kv

import (
	"bytes"
	"cmp"
)

// checkPut checks a put against what the view sees, before anything is written.
func (v *view) checkPut(r *PutRequest) error {
	if r.Lease != 0 && v.s.usableLease(r.Lease) == nil {
		return ErrLeaseNotFound
	}
	if r.IgnoreValue || r.IgnoreLease {
		ver := v.at(r.Key, v.current, false)
		if ver.tombstone() {
			return ErrKeyNotFound
		}
		if r.IgnoreLease && ver.lease != 0 && v.s.usableLease(ver.lease) == nil {
			return ErrLeaseNotFound
		}
	}
	return nil
}

// put runs a put that has passed checkPut. It returns nil if the response is not needed.
func (v *view) put(r *PutRequest) *PutResponse {
	s := v.s
	v.ops++
	s.counters.puts.Add(1)
	s.counters.putBytes.Add(uint64(len(r.Key) + len(r.Value)))
	if r.PrevKV {
		v.startResponse()
		defer v.endResponse()
	}
	key := string(r.Key)
	previous := v.backend.find(v, key, s.current+1, r.PrevKV && v.meter.building() || r.IgnoreValue)
	next := version{create: s.current + 1, number: 1, lease: r.Lease}
	if !previous.tombstone() {
		next.create, next.number = previous.create, previous.number+1
	}
	if r.IgnoreLease {
		next.lease = previous.lease
	}
	if r.IgnoreValue {
		// The key existed when the transaction started, but an earlier operation of the transaction may have deleted
		// it. Then there is nothing to keep.
		next.value = previous.value // values are immutable, so both versions can share it
	} else if len(r.Value) > 0 {
		// A copy: the command's bytes are part of a larger buffer, which must not live as long as the value.
		next.value = bytes.Clone(r.Value)
	}
	v.record(key, &previous, next)
	if !v.meter.building() {
		return nil
	}
	response := &PutResponse{Revision: v.current}
	if r.PrevKV && !previous.tombstone() && v.holdKey(key, &previous) {
		kv := previous.keyValue([]byte(key))
		response.PrevKV = &kv
	}
	return response
}

// deleteRange deletes the keys of a range, in key order.
func (v *view) deleteRange(r *DeleteRangeRequest) *DeleteRangeResponse {
	v.ops++
	v.s.counters.deletes.Add(1)
	response := &DeleteRangeResponse{}
	if r.PrevKV {
		v.startResponse()
		defer v.endResponse()
	}
	var copies arena
	v.scan(r.Key, r.RangeEnd, v.s.current+1, r.PrevKV && v.meter.building(), func(key string, ver *version) bool {
		response.Deleted++
		if r.PrevKV && v.holdKey(key, ver) {
			response.PrevKVs = append(response.PrevKVs, ver.keyValue(copies.copy(key)))
		}
		v.record(key, ver, version{})
		return true
	})
	response.Revision = v.current
	return response
}

// record adds a version of a key whose latest version is before, as the next change of the command's revision. It may
// commit the pending changes, so it must not be called while a reader is in use.
func (v *view) record(key string, before *version, next version) {
	s := v.s
	next.mod, next.sub = s.current+1, s.sub
	s.sub++
	if s.sub >= largeCommandKeys && s.sub%scanChunk == 0 {
		s.largeCommandSteps.Add(1)
	}
	v.current = next.mod
	s.digester.version(key, &next)
	s.keyCount += presence(&next) - presence(before)
	stored := next.stored()
	s.bytes += stored.Bytes(len(key))
	if next.lease != before.lease {
		s.leases.markChanged(before.lease, next.mod)
		//mutant:skip kv-new-key-of-a-lease-unnoticed
		s.leases.markChanged(next.lease, next.mod)
	}
	d := v.backend
	d.addPending(&keyChange{key: key, now: next, before: *before})
	if d.bytes-d.start.pending >= d.partBytes {
		v.err = cmp.Or(v.err, s.commitPart())
	}
}
