package kv

import "testing"

// TestIsBuildingResponse: it holds during the reads that the other members skip, and for no other operation.
func TestIsBuildingResponse(t *testing.T) {
	key := b("0000")
	for _, row := range []struct {
		op   Op
		want bool
	}{
		{getOp("0000", 0), true},
		{Op{Put: &PutRequest{Key: key, PrevKV: true}}, true},
		{Op{DeleteRange: &DeleteRangeRequest{Key: key, PrevKV: true}}, true},
		{Op{Put: &PutRequest{Key: key, IgnoreValue: true}}, false},
		{Op{DeleteRange: &DeleteRangeRequest{Key: key}}, false},
	} {
		for _, awaited := range []bool{true, false} {
			s, disk := watchedStore(t, 4)
			defer s.Close()
			isBuilding, during := s.IsBuildingResponse, false
			disk.onFind = func() { during = during || isBuilding() }
			applyMetered(s, txn(TxnRequest{Success: []Op{row.op}}), meter{unawaited: !awaited})
			if during != (row.want && awaited) || isBuilding() {
				t.Errorf("%s, awaited %v: %v during it, and %v after it", show(row.op), awaited, during, isBuilding())
			}
		}
	}
}
