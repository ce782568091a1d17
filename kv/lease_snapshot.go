package kv

import "encoding/binary"

// The leases block has the leases without their keys. The keys' latest versions say to which lease they are
// attached.

// empty reports whether there has never been a lease or a primary lessor. Then a snapshot has no leases block, so that
// members that do not know leases can read it.
func (t *leaseTable) empty() bool { return t.granted == 0 && t.keeper == Keeper{} }

// append appends the payload of the leases block.
func (t *leaseTable) append(b []byte) []byte {
	for _, n := range [...]uint64{t.granted, t.keeper.Member, t.keeper.Token, uint64(t.byGrant.Len())} {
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
func (l *loader) leaseTable(d *decoder) {
	t := &l.leases
	t.granted, t.keeper = d.uvarint(), Keeper{Member: d.uvarint(), Token: d.uvarint()}
	switch {
	case d.err != nil:
		return
	case t.granted > numberMax:
		d.fail("%d grants are out of range", t.granted)
	case t.empty():
		d.fail("the lease section has neither a lease nor a lessor")
	case (t.keeper.Member == 0) != (t.keeper.Token == 0):
		d.fail("invalid primary lessor: member %x with token %d", t.keeper.Member, t.keeper.Token)
	}
	last := uint64(0)
	for range d.count(3) {
		step, id, ttl := d.uvarint(), d.varint(), d.uvarint()
		switch {
		case d.err != nil:
			return
		case step == 0 || step > t.granted-last:
			d.fail("lease %d is %d grants after grant %d of %d", id, step, last, t.granted)
			return
		case id == 0 || t.byID[id] != nil || ttl == 0 || ttl > leaseTTLMax:
			d.fail("lease %d of %d seconds is out of range or duplicated", id, ttl)
			return
		}
		last += step
		t.add(Lease{ID: id, TTL: int64(ttl), Grant: last})
	}
}

// attach attaches l.chain to the lease of its last version v. An older version may name a lease that has ended.
func (l *loader) attach(d *decoder, v *version, last bool) {
	if v.lease == 0 {
		return
	}
	attached := l.leases.byID[v.lease]
	switch {
	case attached == nil && last:
		d.fail("%q is attached to lease %d, which does not exist", l.chain.key, v.lease)
	case attached == nil:
		l.ended[v.lease] = struct{}{}
		if ended := l.leases.granted - uint64(l.leases.byGrant.Len()); uint64(len(l.ended)) > ended {
			d.fail("a version of %q refers to invalid lease %d: %d leases have ended", l.chain.key, v.lease, ended)
		}
	case last && l.disk == nil:
		attached.keys.Load(l.chain.key, l.chain)
	}
}
