package node

import (
	"fmt"
	"slices"
	"testing"
)

// TestRelisted: a member has moved to an address at which another one is listed. That one gets the address at which it
// is reached, and all others are unchanged.
func TestRelisted(t *testing.T) {
	all := []Member{{ID: 1, Address: "a"}, {ID: 2, Address: "b"}, {ID: 3, Address: "c"}, {ID: 4, Address: "d"}}
	for _, test := range []struct {
		name    string
		address string
		reached map[NodeID]string
		want    string
	}{
		{"to an address of its own", "new", map[NodeID]string{2: "elsewhere"}, "[new b c d]"},
		{"to that of one that has moved", "b", map[NodeID]string{2: "new", 3: "elsewhere"}, "[b new c d]"},
		{"in a ring", "b", map[NodeID]string{2: "c", 3: "d", 4: "a"}, "[b c d a]"},
		{"to that of one that is not found", "b", nil, "[b b c d]"},
	} {
		var got []string
		for _, m := range withNewAddress(all, 1, test.address, test.reached) {
			got = append(got, m.Address)
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("%s: %v, want %s", test.name, got, test.want)
		}
	}
	if all[0].Address != "a" {
		t.Error("the caller's members are changed")
	}
}

// TestRelistedFromAnyPort: a member that is listed with port 0 gets the address at which it is reached, or the change
// would be rejected.
func TestRelistedFromAnyPort(t *testing.T) {
	all := []Member{{ID: 1, Address: "a:0"}, {ID: 2, Address: "b:0"}, {ID: 3, Address: "c:3"}}
	got := withNewAddress(all, 1, "a:1", map[NodeID]string{2: "b:2", 3: "elsewhere:3"})
	want := []Member{{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:2"}, {ID: 3, Address: "c:3"}}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
