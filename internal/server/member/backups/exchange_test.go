package backups

import (
	"log/slog"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

type emptyStore struct{ part.Store }

func (emptyStore) Members() []kv.MemberAttributes { return nil }

func TestPruningWaitsForAllVoters(t *testing.T) {
	p, err := LoadPolicy(PolicyConfig{
		Flags: backuppolicy.Flags{Retention: time.Hour}, FS: memfs.New(), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	s := New(nodetest.Given{Store: emptyStore{}}.Base(), nil, p)
	members := []node.Member{
		{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 2}, {ID: 3, Incarnation: 3},
		{ID: 4}, // it has never started
		{ID: 5, Incarnation: 5, Learner: true},
	}
	expect := func(want time.Duration) {
		t.Helper()
		s.follow(t.Context(), node.Status{ID: 1, Members: members}, time.Hour)
		if got := p.schedule.Load().Retention; got != want {
			t.Errorf("the retention is %v, want %v", got, want)
		}
	}
	expect(backuppolicy.Unlimited)
	s.peers.record(2, announcement{})
	expect(backuppolicy.Unlimited)
	longer := backuppolicy.Setting[time.Duration]{Value: 2160 * time.Hour, Source: backuppolicy.FromFlag}
	s.peers.record(3, announcement{Policy: backuppolicy.Policy{Retention: longer}})
	expect(2160 * time.Hour)
	members = members[:2]
	expect(time.Hour)
}
