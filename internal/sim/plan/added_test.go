package plan

import (
	"slices"
	"strings"
	"testing"
)

// TestAdded: added faults round-trip through their text form.
func TestAdded(t *testing.T) {
	text := "power.n2@2.93s,partition.n1@5.859s,slow-link.n18@0s"
	all, err := ParseAdded(text)
	if got := strings.TrimSpace(Options{Add: all}.Flags("-")); err != nil || got != "-add="+text {
		t.Errorf("%s is read as %s, %v", text, got, err)
	}
	if all, err := ParseAdded(""); err != nil || len(all) != 0 {
		t.Errorf("the empty text parses as %v, %v", all, err)
	}
	for _, bad := range []string{
		"power", "power.n2", "power@1s", "power.n0@1s", "power.n19@1s", "power.n1@-1s", "power.n1@x",
		"loss.n1@1s", "none.n1@1s", ".n1@1s", "@", strings.Repeat("power.n1@1s,", addedMax+1),
	} {
		if all, err := ParseAdded(bad); err == nil {
			t.Errorf("%.40q is read as %v", bad, all)
		}
	}
	if err := (Options{Add: []Added{{Fault: FaultLoss, Member: 1}}}).Check(); err == nil {
		t.Error("a message fault is accepted as an added fault")
	}
}

// FuzzAdded: whatever parses also round-trips.
func FuzzAdded(f *testing.F) {
	f.Add("power.n2@2.93s,partition.n1@5.859s")
	f.Fuzz(func(t *testing.T, text string) {
		all, err := ParseAdded(text)
		if err != nil {
			return
		}
		again, err := ParseAdded(strings.TrimPrefix(strings.TrimSpace(Options{Add: all}.Flags("-")), "-add="))
		if err != nil || !slices.Equal(all, again) {
			t.Errorf("%v is read again as %v, %v", all, again, err)
		}
	})
}
