package starter

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

// lossScene is a cluster whose directories are copied and put back. Names are single letters.
type lossScene struct {
	*testbed
	all     string
	archive *silentStore // may be nil

	clients sync.WaitGroup
	mu      sync.Mutex
	served  []int64 // the revisions that clients have got since the last check
	last    int64   // the highest that they have seen before
}

// silentStore does not respond while isSilent is set.
type silentStore struct {
	objstore.ObjectStore
	isSilent atomic.Bool
}

func (s *silentStore) List(ctx context.Context, prefix, after string) ([]string, error) {
	for s.isSilent.Load() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s.ObjectStore.List(ctx, prefix, after)
}

func inLossScene(t *testing.T, all string, hasArchive bool, test func(*lossScene)) {
	if osfile.IDOf(t.TempDir()) == (osfile.FileID{}) {
		t.Skip("this file system cannot prove a copy")
	}
	synctest.Test(t, func(t *testing.T) {
		p := &testbed{T: t, network: memnet.New(), root: t.TempDir(), members: map[string]*Member{}}
		s := &lossScene{testbed: p, all: all}
		if hasArchive {
			s.archive = &silentStore{ObjectStore: node.DirStore(t.TempDir())}
		}
		s.up(all)
		s.call(p.members["a"], "lease/grant", `{"ID":1,"TTL":3600}`)
		s.expectHistories(0, "a")
		p.onOpen = s.rush
		defer s.clients.Wait()
		test(s)
	})
}

// call returns the revision in the response, or zero after an error.
func (s *lossScene) call(m *Member, path, body string) (revision int64, ttl string) {
	w := httptest.NewRecorder()
	m.Calls().ServeHTTP(w, httptest.NewRequest("POST", "/v3/"+path, strings.NewReader(body)))
	var r struct {
		Header struct {
			Revision int64 `json:",string"`
		}
		TTL string
	}
	if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &r) != nil {
		return 0, ""
	}
	return r.Header.Revision, r.TTL
}

// rush calls a member from the moment at which it listens.
func (s *lossScene) rush(m *Member) {
	for _, c := range [][2]string{
		{"kv/put", `{"key":"aw=="}`}, {"kv/range", `{"key":"aw=="}`},
		{"kv/range", `{"key":"aw==","serializable":true}`}, {"lease/timetolive", `{"ID":1}`},
	} {
		s.clients.Go(func() {
			if revision, _ := s.call(m, c[0], c[1]); revision != 0 {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.served = append(s.served, revision)
			}
		})
	}
}

func (s *lossScene) up(names string) {
	s.Helper()
	var configs []Config
	for name := range strings.SplitSeq(names, "") {
		c := s.config(name, name)
		if c.InitialCluster = c.InitialCluster[:len(s.all)]; s.archive != nil {
			c.Archive = &node.Archive{Store: s.archive}
		}
		configs = append(configs, c)
	}
	_, err := s.openAll(configs...)
	s.must(err)
}

func (s *lossScene) each(names string, do func(name string)) {
	for name := range strings.SplitSeq(names, "") {
		do(name)
	}
}

func (s *lossScene) down(names string) { s.each(names, func(n string) { s.members[n].Close() }) }
func (s *lossScene) save(names string) { s.each(names, func(n string) { s.copy(n, "copy-"+n) }) }
func (s *lossScene) putBack(names string) {
	s.each(names, func(n string) { s.copy("copy-"+n, n) })
}

// markMoved also makes a copy look like a snapshot of its volume.
func (s *lossScene) markMoved(names string) {
	s.each(names, func(n string) {
		dir, err := datadir.Find(vfs.OS(), filepath.Join(s.root, n))
		s.must(err)
		s.must(datadir.MarkOriginal(vfs.OS(), dir))
	})
}

// outdate saves all members, and stops them after later writes.
func (s *lossScene) outdate() {
	s.down(s.all)
	s.save(s.all)
	s.up(s.all)
	s.expectHistories(0, "a")
	time.Sleep(10 * time.Second) // for the uploads
	s.down(s.all)
}

// expectHistories checks how many have started since the last check, which is 0 or 1. No client may have got a response
// from before that start, and the lease ends with it.
func (s *lossScene) expectHistories(want int64, at string) {
	s.Helper()
	s.clients.Wait()
	m := s.members[at]
	revision, _ := s.call(m, "kv/put", `{"key":"aw=="}`)
	for _, r := range append(s.served, revision) {
		// The clock of a bubble is before 2026, so each history adds between one and two margins, to old data too.
		if r == 0 || (r-s.last+1000)/revclock.Margin != want {
			s.Fatalf("want %d new histories after revision %d, but clients got %v and %d", want, s.last, s.served,
				revision)
		}
	}
	if _, ttl := s.call(m, "lease/timetolive", `{"ID":1}`); s.last < revclock.Margin && (ttl == "-1") != (want > 0) {
		s.Fatalf("after %d new histories, the lease has the TTL %s", want, ttl)
	}
	s.served, s.last = nil, revision
}

func (s *lossScene) expectOneHistory(at string) {
	s.Helper()
	s.expectHistories(1, at)
	s.down(s.all)
	s.up(s.all)
	time.Sleep(10 * time.Second)
	s.expectHistories(0, at)
}

func TestLostWritesStartANewHistory(t *testing.T) {
	for _, all := range []string{"a", "abc"} {
		for _, hasArchive := range []bool{false, true} {
			t.Run(fmt.Sprintf("copies of %s, archive %t", all, hasArchive), func(t *testing.T) {
				inLossScene(t, all, hasArchive, func(s *lossScene) {
					s.outdate()
					s.putBack(all)
					s.up(all)
					s.expectOneHistory("a")
				})
			})
		}
		t.Run("volume snapshots of "+all, func(t *testing.T) {
			inLossScene(t, all, true, func(s *lossScene) {
				s.outdate()
				s.putBack(all)
				s.markMoved(all)
				s.up(all)
				s.expectOneHistory("a")
			})
		})
	}
	for name, play := range map[string]func(*lossScene){
		"the third copy comes later": func(s *lossScene) {
			s.outdate()
			s.putBack("abc")
			s.up("ab")
			s.up("c")
		},
		"the original comes later": func(s *lossScene) {
			s.down("cab")
			s.save("ab")
			s.putBack("ab")
			s.up("ab")
			s.up("c")
		},
		"the original starts with the copies": func(s *lossScene) {
			s.down("abc")
			s.save("ab")
			s.putBack("ab")
			s.up("abc")
		},
		"the original keeps running": func(s *lossScene) {
			s.down("ab")
			s.save("ab")
			s.putBack("ab")
			time.Sleep(5 * time.Second)
			s.up("ab")
		},
		"volume snapshots of different ages": func(s *lossScene) {
			s.each("abc", s.snapshot)
			s.expectHistories(0, "a")
			s.down("abc")
			s.putBack("abc")
			s.markMoved("abc")
			s.up("abc")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLossScene(t, "abc", false, func(s *lossScene) {
				play(s)
				s.expectOneHistory("c")
			})
		})
	}
}

func TestMovesKeepTheHistory(t *testing.T) {
	move := func(s *lossScene, names string) {
		s.down(names)
		s.save(names)
		s.putBack(names)
	}
	t.Run("one at a time", func(t *testing.T) {
		inLossScene(t, "abc", true, func(s *lossScene) {
			s.each("abc", func(name string) {
				move(s, name)
				s.up(name)
				s.expectHistories(0, name)
			})
		})
	})
	t.Run("while a member is down", func(t *testing.T) {
		inLossScene(t, "abc", false, func(s *lossScene) {
			s.down("c")
			move(s, "a")
			s.up("a")
			s.expectHistories(0, "a")
		})
	})
	for _, all := range []string{"a", "abc"} {
		t.Run("marked "+all, func(t *testing.T) {
			inLossScene(t, all, true, func(s *lossScene) {
				move(s, all)
				s.markMoved(all)
				s.save(all)
				s.up(all)
				s.expectHistories(0, "a")

				s.down(all)
				s.putBack(all) // the mark does not hold for a copy
				s.archive = nil
				s.up(all)
				s.expectHistories(1, "a")
			})
		})
	}
}

// TestSilentArchive measures simulated time. The loss is found once the archive responds.
func TestSilentArchive(t *testing.T) {
	inLossScene(t, "a", true, func(s *lossScene) {
		s.outdate()
		s.putBack("a")
		s.markMoved("a")
		s.archive.isSilent.Store(true)
		since := time.Now()
		s.up("a")
		if took := time.Since(since) - time.Second; took > 500*time.Millisecond { // up sleeps for a second
			s.Errorf("the start took %v", took)
		}
		for range 5 { // beyond the archived revision
			s.expectHistories(0, "a")
		}
		watch, body := httptest.NewRecorder(), strings.NewReader(`{"create_request":{"key":"aw=="}}`)
		ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
		defer cancel()
		s.clients.Go(func() {
			s.members["a"].Calls().ServeHTTP(watch, httptest.NewRequestWithContext(ctx, "POST", "/v3/watch", body))
		})
		time.Sleep(time.Second)
		s.archive.isSilent.Store(false)
		s.expectOneHistory("a")
		if !strings.Contains(watch.Body.String(), "compact_revision") {
			s.Errorf("a watch from the old history has got %s", watch.Body)
		}
		if a := s.members["a"].Status().Archive; a.Error != "" || a.Newest.IsZero() {
			s.Errorf("the archive has %+v", a)
		}
	})
}
