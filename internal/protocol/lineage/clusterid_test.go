package lineage

import "testing"

func TestReplaces(t *testing.T) {
	ids := []uint64{7}
	for i := range uint64(40) {
		old := ids[i]
		id, sibling := RecoveredID(old, ^i), RecoveredID(old, i)
		if !IsRecoveredFrom(id, old) || IsRecoveredFrom(id, id) ||
			IsRecoveredFrom(id, sibling) || IsRecoveredFrom(id, 8) {
			t.Errorf("generation %d: %x after %x", i, id, old)
		}
		for _, ancestor := range ids {
			if IsRecoveredFrom(ancestor, id) || i <= lastGeneration && !IsRecoveredFrom(id, ancestor) {
				t.Errorf("generation %d: %x, ancestor %x", i, id, ancestor)
			}
		}
		ids = append(ids, id)
	}
	if got := RecoveredID(7, 1); got != 0xbac09fe8aa000001 { // members of different releases must agree
		t.Errorf("the derivation has changed: %#x", got)
	}
}
