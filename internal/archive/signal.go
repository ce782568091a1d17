package archive

import "context"

// A leader must notice a question within seconds, but a listing costs 12 times as much as the request for one object.
// So each urgent record is followed by the next of a sequence of signals, whose names are predictable. A leader
// polls for that name, and lists the records only when it appears.

// signalsKept leaves the signals for which a leader may still be polling.
const signalsKept = 16

// nextSignal returns the signal after the listed ones. All writers give it the same data.
func (all records) nextSignal() record {
	r := record{kind: kindSignal, history: hexID(0), number: all.next(kindSignal)}
	r.name, _, _ = r.encode(header{}) // an empty header always encodes
	return r
}

// signal announces the records that were written before the call. An earlier listing could name a signal that a leader
// has already seen.
func (a *Archive) signal(ctx context.Context) error {
	all, err := a.listRecords(ctx)
	if err != nil {
		return err
	}
	next := all.nextSignal()
	if err := a.putRecord(ctx, next, header{}); err != nil {
		return err
	}
	for _, old := range all {
		if old.kind == kindSignal && old.number+signalsKept == next.number {
			a.impatient().delete(ctx, old.name) // one that stays is harmless
		}
	}
	return nil
}
