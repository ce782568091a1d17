package node

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// listedStore is an archive that is only listed. Its state is "empty", "uncreated", "unreadable", "slow", or the prefix
// under which it has a backup.
type listedStore struct{ state atomic.Value }

func archiveIn(state string) (*Archive, *listedStore) {
	s := &listedStore{}
	s.state.Store(state)
	return &Archive{Store: s}, s
}

func (s *listedStore) List(ctx context.Context, prefix, _ string) ([]string, error) {
	switch state := s.state.Load().(string); {
	case state == "uncreated":
		return nil, objstore.ErrUncreated
	case state == "unreadable":
		return nil, fs.ErrPermission
	case state == "slow":
		<-ctx.Done()
		return nil, ctx.Err()
	case prefix == state+"full/":
		return []string{prefix + strings.Repeat("0000000000000001-", 3) + strings.Repeat("0", 32)}, nil
	}
	return nil, nil
}

func (*listedStore) Get(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }
func (*listedStore) Put(context.Context, string, []byte) error   { return fs.ErrPermission }
func (*listedStore) Delete(context.Context, string) error        { return fs.ErrPermission }

func soleConfig() Config {
	return Config{
		ID: 1, Members: []Member{{ID: 1, Address: "a:1"}}, Dir: "data", FS: memfs.New(),
		Network: memnet.New().Host("a"), Logger: slog.New(slog.DiscardHandler),
	}
}

// expectHold fails unless a member waits for this cause, or leads if that is nil.
func expectHold(t *testing.T, n *Node[string, string], want error) {
	t.Helper()
	time.Sleep(2 * archiveCheckInterval)
	s := n.Status()
	if (s.Leader != 0) != (want == nil) || want != nil && !strings.Contains(ErrorText(s.Waiting), want.Error()) {
		t.Errorf("the leader is %d, and it waits because %v; want %v", s.Leader, s.Waiting, want)
	}
}

func TestArchiveHoldsAnEmptyMember(t *testing.T) {
	const withBackup = ""
	for name, test := range map[string]struct {
		state string
		edit  func(*Config)
		want  error
	}{
		"empty":            {state: "empty"},
		"not created":      {state: "uncreated"},
		"only of a group":  {state: archive.GroupPrefix(7)},
		"unreadable":       {state: "unreadable", want: errArchiveUnreadable},
		"slow":             {state: "slow", want: errArchiveUnread},
		"backups":          {state: withBackup, want: host.ErrDataDirLost},
		"may be replaced":  {withBackup, func(c *Config) { c.AutoReplace = true }, errArchiveHasBackups},
		"unsafe bootstrap": {withBackup, func(c *Config) { c.UnsafeBootstrap = true }, nil},
		"one of two": {
			withBackup, func(c *Config) { c.Members = append(c.Members, Member{ID: 2, Address: "b:1"}) },
			errArchiveHasBackups,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := soleConfig()
				var store *listedStore
				if c.Archive, store = archiveIn(test.state); test.edit != nil {
					test.edit(&c)
				}
				n, err := Open(t.Context(), c, NewStateMachine(echoMachine{}))
				if err != nil {
					if !errors.Is(err, test.want) {
						t.Error(err)
					}
					return
				}
				defer n.Close()
				if expectHold(t, n, test.want); test.state == "unreadable" {
					store.state.Store(withBackup)
					expectHold(t, n, errArchiveHasBackups)
					store.state.Store("empty")
					expectHold(t, n, nil)
				}
			})
		})
	}
}

// TestArchiveHoldsOnlyItsGroup: and not after a restart with a log.
func TestArchiveHoldsOnlyItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := soleConfig()
		a, store := archiveIn(archive.GroupPrefix(7))
		run := func(want map[GroupID]error) {
			t.Helper()
			h, err := OpenHost(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			defer h.Close()
			for id, cause := range want {
				config := GroupConfig{ID: id, Members: c.Members, Archive: a}
				n, err := StartGroup(t.Context(), h, config, NewStateMachine(echoMachine{}))
				if err != nil {
					t.Fatal(err)
				}
				expectHold(t, n, cause)
			}
		}
		run(map[GroupID]error{7: errGroupHasBackups, 8: nil})
		store.state.Store("unreadable")
		run(map[GroupID]error{7: errArchiveUnreadable, 8: nil})
	})
}

// TestWhichHoldYieldsToALog: backups may be those of the running group. But a log does not show that this member has
// never voted, so the wait for the other initial members goes on.
func TestWhichHoldYieldsToALog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := soleConfig()
		c.Members = append(c.Members, Member{ID: 2, Address: "b:1"})
		n, err := Open(t.Context(), c, NewStateMachine(echoMachine{}))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		time.Sleep(archiveCheckInterval)
		if yields, cause := n.holdBootstrap(n.number); yields || cause == nil || n.group.Status().Hold == nil {
			t.Errorf("without its peer: it yields: %t, and waits because of %v", yields, cause)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := soleConfig()
		h, err := OpenHost(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		a, _ := archiveIn(archive.GroupPrefix(7))
		config := GroupConfig{ID: 7, Members: c.Members, Archive: a}
		n, err := StartGroup(t.Context(), h, config, NewStateMachine(echoMachine{}))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(archiveCheckInterval)
		if yields, cause := n.holdBootstrap(n.number); !yields || cause != errGroupHasBackups {
			t.Errorf("beside backups: it yields: %t, and waits because of %v", yields, cause)
		}
		if synctest.Wait(); len(n.archiveReads) > 0 {
			t.Error("a held group keeps the others from reading their archives")
		}
	})
}
