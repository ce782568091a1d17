package kv

import (
	"math/rand"
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestDetachAndRaiseOnDisk: after Detach and Raise, an on-disk store equals an in-memory one, even after it is
// reopened.
func TestDetachAndRaiseOnDisk(t *testing.T) {
	for name, used := range map[string]testDisk{"simple": simpleDisk(), "pebble": pebbleDisk()} {
		t.Run(name, func(t *testing.T) {
			open := func() DurableStore {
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
			on, memory := open(), New()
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
				g.current, _ = memory.Revision()
				c := g.change()
				if i < len(commands) {
					c = commands[i]
				}
				applyOne(memory, c)
				applyOne(on.Store, c)
			}
			for _, s := range []*Store{memory, on.Store} {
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
			want := snapshotOf(t, memory)
			for range 2 {
				if !reflect.DeepEqual(snapshotOf(t, on.Store), want) {
					t.Fatal("the store on a disk has another state")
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
			for _, s := range []*Store{memory, on.Store} {
				s.ForgetUsers()
			}
			if err := on.Close(); err != nil {
				t.Fatal(err)
			}
			if on = open(); !reflect.DeepEqual(on.Auth().Parts(), auth.New().Parts()) || memory.Auth().Enabled() {
				t.Errorf("users are not forgotten: %+v", on.Auth().Parts())
			}
			put := Command{Put: &PutRequest{Key: []byte("a")}}
			if a, b := applyOne(memory, put), applyOne(on.Store, put); !reflect.DeepEqual(a, b) {
				t.Errorf("the next put is %s, and in memory %s", show(b), show(a))
			}
		})
	}
}
