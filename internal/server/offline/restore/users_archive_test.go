package restore

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// archiveWithDeletedUser returns an archive in which ann exists at revision 2, and is deleted after revision 3.
func archiveWithDeletedUser(t *testing.T) *node.Archive {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := &node.Archive{Store: node.DirStore(dir)}
		n, err := node.Open(t.Context(), node.Config{
			ID: 1, Members: []node.Member{{ID: 1, Address: "a:1"}}, Dir: "data", FS: memfs.New(), Archive: a,
			Network: memnet.New().Host("a"), Logger: slog.New(slog.DiscardHandler),
		}, storemachine.New(teststore.New(t)))
		check(t, err)
		defer n.Close()
		time.Sleep(10 * time.Second) // the only full backup is of the empty store
		for _, c := range []kv.Command{
			{Auth: &auth.Change{Op: auth.UserAdd, User: auth.Root}},
			{Auth: &auth.Change{Op: auth.UserGrantRole, User: auth.Root, Role: auth.Root}},
			{Auth: &auth.Change{Op: auth.UserAdd, User: "ann"}},
			{Auth: &auth.Change{Op: auth.Enable}},
			put("first"), put("second"),
			{Auth: &auth.Change{Op: auth.UserDelete, User: "ann"}},
		} {
			c.Caller = &auth.Caller{User: auth.Root, Revision: 100}
			result, err := n.Propose(t.Context(), c)
			check(t, err, result.Value.Err)
		}
		time.Sleep(time.Minute)
	})
	return &node.Archive{Store: node.DirStore(dir)}
}

// TestEarlierPointNeedsAChoiceOfUsers: it would give back access that was taken away.
func TestEarlierPointNeedsAChoiceOfUsers(t *testing.T) {
	a := archiveWithDeletedUser(t)
	for name, test := range map[string]struct {
		revision int64
		choice   UsersFrom
		hasAnn   bool
		want     error
	}{
		"no choice":          {revision: 2, want: ErrUsersUndecided},
		"those of the point": {revision: 2, choice: UsersFromPoint, hasAnn: true},
		"the newest":         {revision: 2, choice: UsersFromNewest},
		"the end needs none": {},
	} {
		_, err := FromArchive(t.Context(), member(t, 1), a, node.ArchiveTarget{Revision: test.revision}, Options{
			UsersFrom: test.choice,
			Check: func(s *kv.Store) error {
				if _, hasAnn := s.Auth().User("ann"); hasAnn != test.hasAnn || !s.Auth().Enabled() {
					t.Errorf("%s: the users are %+v", name, s.Auth().Users())
				}
				return nil
			},
		})
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
