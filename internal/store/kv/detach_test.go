package kv

import (
	"math/rand"
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestDetachAndRaise: their effects survive a restart, so the store equals one that has never been reopened.
func TestDetachAndRaise(t *testing.T) {
	for name, used := range map[string]testDisk{"simple": simpleDisk(), "pebble": pebbleDisk()} {
		t.Run(name, func(t *testing.T) {
			open := func() *Store {
				t.Helper()
				disk, err := used.open()
				if err != nil {
					t.Fatal(err)
				}
				s, err := Open(disk, 1000)
				if err != nil {
					t.Fatal(err)
				}
				return s
			}
			on, reference := open(), newStore()
			g := &generator{Rand: rand.New(rand.NewSource(1))}
			commands := []Command{
				{Publish: &MemberAttributes{ID: 1, Name: "one"}},
				{Alarm: &AlarmRequest{Alarm: Alarm{Type: AlarmNoSpace, Member: 1}}},
				{Alarm: &AlarmRequest{Alarm: Alarm{Type: AlarmNoSpace, Member: 1}, Off: true}},
				{KeepLeases: &KeepLeasesRequest{Member: 1, Token: 1}},
				{LeaseGrant: &LeaseGrantRequest{ID: 7, TTL: 60}},
				{Put: &PutRequest{Key: []byte("leased"), Lease: 7}},
			}
			for i := range 300 {
				g.current, _ = reference.Revision()
				c := g.change()
				if i < len(commands) {
					c = commands[i]
				}
				applyOne(reference, c)
				applyOne(on, c)
			}
			for _, s := range []*Store{reference, on} {
				mustApply(s, asUser(auth.Root, authChange(auth.Change{Op: auth.UserAdd, User: "new"})))
				mustApply(s, asUser(auth.Root, authChange(auth.Change{Op: auth.SetTokenKey, Key: []byte("key")})))
				s.Detach()
				if err := s.Raise(1000); err != nil {
					t.Fatal(err)
				}
				if s.Trim() {
					t.Error("not all is trimmed")
				}
			}
			want := snapshotOf(t, reference)
			for range 2 {
				if !reflect.DeepEqual(snapshotOf(t, on), want) {
					t.Fatal("the store has another state")
				}
				if a := on.Auth(); len(a.Users()) == 0 || a.TokenKey() != nil {
					t.Errorf("users %v, token key %q", a.Users(), a.TokenKey())
				}
				if len(on.Members()) > 0 || on.Keeper() != (Keeper{}) {
					t.Errorf("members %v, lessor %v", on.Members(), on.Keeper())
				}
				if err := on.Close(); err != nil {
					t.Fatal(err)
				}
				on = open()
			}
			for _, s := range []*Store{reference, on} {
				s.ForgetUsers()
			}
			if err := on.Close(); err != nil {
				t.Fatal(err)
			}
			if on = open(); !reflect.DeepEqual(on.Auth().Parts(), auth.New().Parts()) || reference.Auth().Enabled() {
				t.Errorf("users are not forgotten: %+v", on.Auth().Parts())
			}
			put := Command{Put: &PutRequest{Key: []byte("a")}}
			if a, b := applyOne(reference, put), applyOne(on, put); !reflect.DeepEqual(a, b) {
				t.Errorf("the next put is %s, and in the reference %s", show(b), show(a))
			}
		})
	}
}
