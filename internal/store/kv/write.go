package kv

import "bytes"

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
	c := v.latest(r.Key, r.PrevKV && v.meter.building() || r.IgnoreValue)
	next := version{create: s.current + 1, number: 1, lease: r.Lease}
	var previous version // a tombstone if the key is not there
	if c.latest.mod != 0 {
		previous = c.latest
	}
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
	v.record(c, next)
	if !v.meter.building() {
		return nil
	}
	response := &PutResponse{Revision: v.current}
	if r.PrevKV && !previous.tombstone() && v.holdKey(c, &previous) {
		kv := previous.keyValue([]byte(c.key))
		response.PrevKV = &kv
	}
	return response
}

// latest returns a key with its latest version, for a new one to be recorded. The key need not exist.
func (v *view) latest(key []byte, value bool) *chain {
	if v.disk != nil {
		return v.disk.latestOf(v, string(key), value)
	}
	c := v.keys.find(key)
	if c == nil {
		c = &chain{key: string(key)}
		v.keys.add(c)
		v.s.bytes += chainBytes + int64(len(c.key))
	}
	return c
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
	v.scan(r.Key, r.RangeEnd, v.s.current+1, r.PrevKV && v.meter.building(), func(c *chain, ver *version) bool {
		response.Deleted++
		if r.PrevKV && v.holdKey(c, ver) {
			response.PrevKVs = append(response.PrevKVs, ver.keyValue(copies.copy(c.key)))
		}
		v.record(c, version{})
		return true
	})
	response.Revision = v.current
	return response
}

// record adds a version to a chain, as the next change of the command's revision.
func (v *view) record(c *chain, next version) {
	s := v.s
	next.mod, next.sub = s.current+1, s.sub
	s.sub++
	if s.sub >= largeCommandKeys && s.sub%scanChunk == 0 {
		s.largeCommandSteps.Add(1)
	}
	v.current = next.mod
	s.digester.version(c.key, &next)
	s.keys.present += presence(&next) - presence(&c.latest)
	if v.disk != nil {
		v.disk.record(v, c, next)
		return
	}
	if next.lease != c.latest.lease {
		//mutant:skip kv-key-keeps-its-old-lease
		s.leases.move(c, c.latest.lease, next.lease)
	}
	c.push(next)
	s.bytes += next.bytes()
	s.changes.push(change{revision: next.mod, chain: c})
}
