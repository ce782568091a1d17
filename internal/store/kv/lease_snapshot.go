package kv

import "encoding/binary"

// The leases block has the leases without their keys. The keys' latest versions say to which lease they are
// attached.

// empty reports whether there has never been a lease or a primary lessor. Then a snapshot has no leases block, so that
// members that do not know leases can read it.
func (t *leaseTable) empty() bool { return t.granted == 0 && t.lessor == Keeper{} }

// append appends the payload of the leases block.
func (t *leaseTable) append(b []byte) []byte {
	for _, n := range [...]uint64{t.granted, t.lessor.Member, t.lessor.Token, uint64(t.byGrant.Len())} {
		b = binary.AppendUvarint(b, n)
	}
	last := uint64(0)
	t.byGrant.Scan(func(grant uint64, l *lease) bool {
		b = binary.AppendUvarint(b, grant-last)
		b = binary.AppendVarint(b, l.ID)
		b = binary.AppendUvarint(b, uint64(l.TTL))
		last = grant
		return true
	})
	return b
}

// leaseTable reads the leases block.
func (l *snapshotLoader) leaseTable(d *decoder) {
	t := &l.leases
	t.granted, t.lessor = d.uvarint(), Keeper{Member: d.uvarint(), Token: d.uvarint()}
	switch {
	case d.err != nil:
		return
	case t.granted > numberMax:
		d.fail("grant count %d is out of range", t.granted)
	case t.empty():
		d.fail("the lease section has neither a lease nor a lessor")
	case (t.lessor.Member == 0) != (t.lessor.Token == 0):
		d.fail("invalid primary lessor: member %x with token %d", t.lessor.Member, t.lessor.Token)
	}
	last := uint64(0)
	for range d.count(3) {
		step, id, ttl := d.uvarint(), d.varint(), d.uvarint()
		switch {
		case d.err != nil:
			return
		case step == 0 || step > t.granted-last:
			d.fail("lease %d has an invalid sequence number: %d after that of the previous lease, %d, "+
				"with %d leases ever granted", id, step, last, t.granted)
			return
		case id == 0 || t.byID[id] != nil || ttl == 0 || ttl > leaseTTLMax:
			d.fail("lease %d of %d seconds is out of range or duplicated", id, ttl)
			return
		}
		last += step
		t.add(Lease{ID: id, TTL: int64(ttl), Grant: last})
	}
}

// checkLease checks the lease of a version of l.key. Only a version that is not the last may refer to a revoked lease.
func (l *snapshotLoader) checkLease(d *decoder, v *version, last bool) {
	switch {
	case v.lease == 0 || l.leases.byID[v.lease] != nil:
	case last:
		d.fail("key %q is attached to lease %d, which does not exist", l.key, v.lease)
	default:
		l.missingLeases[v.lease] = struct{}{}
		if revoked := l.leases.granted - uint64(l.leases.byGrant.Len()); uint64(len(l.missingLeases)) > revoked {
			d.fail("an old version of key %q refers to lease %d, which was never granted: only %d leases were revoked",
				l.key, v.lease, revoked)
		}
	}
}
