package kv

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// A server checks a transaction against the scan limit before it proposes it, but the store may grow until it is
// applied. Every member must then still make its changes. Its reads can be stopped, since they only build the response.

// readRescansMax is how many keys the reads of a command may scan, beyond the free passes. Then its response is
// dropped. It is above the limit of the check, which is an estimate.
const readRescansMax = fair.RescansMax * 3 / 2

// readWork is what the reads of the command being applied have scanned, in keys.
type readWork struct{ total, longest int64 }

// work returns what the command being applied has scanned so far, in keys.
func (v *view) work() int64 { return v.pacer.uncounted + v.pacer.extra }

// rangeInTxn is rangeKeys for an operation of a transaction.
func (v *view) rangeInTxn(r *RangeRequest) RangeResponse {
	v.ranges++
	if !v.applying {
		return v.rangeKeys(r)
	}
	before := v.work()
	v.startResponse()
	found := v.rangeKeys(r)
	v.endResponse()
	work, w := v.work()-before+int64(len(found.KVs)), &v.reads
	w.total, w.longest = w.total+work, max(w.longest, work)
	rescans := w.total - fair.FreeScans*max(w.longest, int64(v.s.keyCount))
	if rescans > readRescansMax && v.meter.ctx != nil && budget.Of(v.meter.ctx) != nil { // only a server has the limit
		v.meter.err = cmp.Or(v.meter.err, fair.ErrScanLimit)
	}
	return found
}

// noteScanProgress keeps the doctor from taking a command with long scans for a stalled disk.
func (v *view) noteScanProgress() {
	if v.applying && v.work() >= largeCommandKeys {
		v.s.largeCommandSteps.Add(1)
	}
}
