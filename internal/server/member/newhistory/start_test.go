package newhistory

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// fixedMember applies nothing, and records the proposals.
type fixedMember struct {
	alone
	part.Store
	revision        int64
	history         kv.NewHistoryStatus
	raftErr, cmdErr error
	proposed        []kv.NewHistoryRequest
}

func (m *fixedMember) Revision() (current, compacted int64)  { return m.revision, 1 }
func (m *fixedMember) NewHistoryStatus() kv.NewHistoryStatus { return m.history }

func (m *fixedMember) Propose(_ context.Context, c kv.Command) (node.Result[kv.Response], error) {
	m.proposed = append(m.proposed, *c.NewHistory)
	return node.Result[kv.Response]{Value: kv.Response{Err: m.cmdErr}}, m.raftErr
}

// starter returns that of cluster 8.
func (m *fixedMember) starter(t *testing.T, forced datadir.Forced) *Starter {
	files := memfs.New()
	if err := errors.Join(files.MkdirAll("member"), forced.Write(files, "member")); err != nil {
		t.Fatal(err)
	}
	return New(nodetest.Given{FS: files, Node: m, Store: m, MemberDir: "member"}.Base(), Directory{Forced: forced}, nil)
}

func TestRequest(t *testing.T) {
	const source, bumped = 1000, 1000 + revclock.Margin
	for name, test := range map[string]struct {
		history    kv.NewHistoryStatus
		forced     datadir.Forced
		source     int64 // zero if no history is due
		endsLeases bool
	}{
		"an earlier restore":              {history: kv.NewHistoryStatus{Cluster: 8}},
		"a member of a restored cluster":  {history: kv.NewHistoryStatus{Cluster: 7}},
		"forced, and started by a peer":   {history: kv.NewHistoryStatus{Cluster: 8}, forced: datadir.Forced{From: 7}},
		"forced after an earlier restore": {kv.NewHistoryStatus{Cluster: 7}, datadir.Forced{From: 7}, bumped, true},
		"restored with a bump":            {history: kv.NewHistoryStatus{DueFrom: source}, source: source},
		"restored, and a force has failed": {
			kv.NewHistoryStatus{DueFrom: source}, datadir.Forced{From: 8}, source, false,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(2026, time.January, 1, 1, 0, 0, 0, time.UTC))) // between source and bumped
			m := &fixedMember{revision: bumped, history: test.history}
			if err := m.starter(t, test.forced).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			first, _ := revclock.First(time.Now(), test.source, bumped)
			want := kv.NewHistoryRequest{Cluster: 8, Revision: first, EndLeases: test.endsLeases}
			if len(m.proposed) != int(min(test.source, 1)) || test.source != 0 && m.proposed[0] != want {
				t.Errorf("%s: it has proposed %+v", name, m.proposed)
			}
		})
	}
}

// TestFailedStartKeepsTheRecord: without it, the next start would continue the old history.
func TestFailedStartKeepsTheRecord(t *testing.T) {
	failure, forced := errors.New("failed"), datadir.Forced{From: 7}
	for _, m := range []*fixedMember{{raftErr: failure}, {cmdErr: failure}} {
		s := m.starter(t, forced)
		err := s.Start(t.Context())
		left, _ := datadir.Inspect(s.Files(), s.MemberDir)
		if !errors.Is(err, failure) || left.Force != forced || !s.IsDue() {
			t.Errorf("got %v, and the record %+v", err, left.Force)
		}
	}
}

func TestNilStarter(t *testing.T) {
	var s *Starter
	if err := s.Start(t.Context()); err != nil || s.IsDue() {
		t.Errorf("got %v; a history is due: %t", err, s.IsDue())
	}
}

// TestWhenACopyBecomesTheOriginal: a recovery from the original keeps the leases, so it must have every write.
func TestWhenACopyBecomesTheOriginal(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("no directory is known to be the original")
	}
	start := func(m *fixedMember, dir string) datadir.Provenance {
		s := New(nodetest.Given{FS: vfs.OS(), Node: m, Store: m, MemberDir: dir}.Base(), Directory{}, nil)
		if err := s.Start(t.Context()); !errors.Is(err, m.raftErr) {
			t.Fatal(err)
		}
		return datadir.ProvenanceOf(s.Files(), dir)
	}
	original := t.TempDir()
	if _, err := datadir.NextEpoch(vfs.OS(), original, 1); err != nil {
		t.Fatal(err)
	}
	if got := start(&fixedMember{}, original); got != datadir.IsOriginal {
		t.Fatalf("after its first start, the provenance is %d", got)
	}
	due := kv.NewHistoryStatus{DueFrom: 5}
	for m, want := range map[*fixedMember]datadir.Provenance{
		{}: datadir.IsOriginal, {history: due}: datadir.IsOriginal,
		{history: due, raftErr: errors.New("failed")}: datadir.IsCopy,
	} {
		copied := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
			t.Fatal(err)
		}
		if got := start(m, copied); got != want {
			t.Errorf("%+v: the provenance is %d, want %d", m, got, want)
		}
	}
}
