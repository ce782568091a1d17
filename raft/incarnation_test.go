package raft

import "testing"

// TestParticipationByIncarnation: a server participates if the configuration records its incarnation. Until one is
// recorded, only an initial member can be sure that the configuration refers to it.
func TestParticipationByIncarnation(t *testing.T) {
	initial, joins := NewConfiguration(1, 2, 3), Configuration{}
	for _, test := range []struct {
		name    string
		first   Configuration
		own     uint64
		written uint64
		want    bool
	}{
		{"initial, same incarnation", initial, 301, 301, true},
		{"initial, other incarnation", initial, 302, 301, false},
		{"initial, none recorded", initial, 301, 0, true},
		{"joins, same incarnation", joins, 301, 301, true},
		{"joins, other incarnation", joins, 302, 301, false},
		{"joins, none written down", joins, 301, 0, false},
		{"host without incarnations", initial, 0, 301, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			base := ConfigurationAt{Index: 5, Configuration: NewConfiguration(1, 2, 3)}
			base.Members[2].Incarnation = test.written
			r, err := New(Config{ID: 3, Incarnation: test.own, Configuration: test.first, Rand: &fixedRand{}},
				LogState{HardState: HardState{CurrentTerm: 1}, First: 6, Last: 5, BaseTerm: 1, Applied: 5, Base: base})
			if err != nil {
				t.Fatal(err)
			}
			if r.mayVote() != test.want || r.mayStand() != test.want {
				t.Errorf("may vote: %v, may stand: %v; want %v", r.mayVote(), r.mayStand(), test.want)
			}
		})
	}
}
