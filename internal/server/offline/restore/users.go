package restore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// An earlier point of an archive may grant access that has been taken away since. Neither state is always the safe one:
// the later change may have replaced a leaked password, or be the intruder's change that the restore is to undo. So
// the operator must choose.

// UsersFrom says whose users, roles and state of authentication a restore from an archive takes.
type UsersFrom string

// The zero UsersFrom takes those of the point, unless they grant more than the newest ones: see ErrUsersUndecided.
const (
	UsersFromPoint  UsersFrom = "point"
	UsersFromNewest UsersFrom = "newest"
)

// ErrUsersUndecided is wrapped by the error of a restore that needs a UsersFrom. ErrUsersUnreadable is wrapped too if
// only UsersFromPoint can succeed.
var (
	ErrUsersUndecided  = errors.New("the restore could give back access that was taken away")
	ErrUsersUnreadable = errors.New("the archive's newest users are unreadable")
)

// usersCheck compares a restored point with the newest state of its archive.
type usersCheck struct {
	*workspace
	archive *node.Archive
	target  node.ArchiveTarget
	from    node.ReplayResult
	store   *kv.Store

	stoppedBy error // see Result.NewestUsersErr
}

func (c *usersCheck) run(choice UsersFrom) error {
	if choice == UsersFromPoint {
		return nil
	}
	newest, err := c.newest()
	switch {
	case err != nil || newest == c.store.Auth():
		return err
	case choice == UsersFromNewest:
		c.store.ReplaceUsers(newest)
		return nil
	}
	if more := grantsMore(c.store.Auth(), newest); more != "" {
		return fmt.Errorf("%w: at revision %d, %s", ErrUsersUndecided, c.from.Revision, more)
	}
	return nil
}

// newest returns the users at the end of the current history if that requires a login, and otherwise those at the end
// of the restored history.
func (c *usersCheck) newest() (*auth.State, error) {
	objects := c.archive.Objects()
	current, err := objects.Choose(c.ctx, archive.Restorer{OwnBump: true, HasTarget: true})
	if err != nil && !errors.Is(err, archive.ErrAmbiguous) && !isLost(err) { // otherwise no history is current
		return nil, err
	}
	if err == nil && current.History != c.from.History {
		if users, err := c.replayUsers(current.History); err != nil || users.Enabled() {
			return users, err
		}
	}
	hasPoint := c.target.Index != 0 || c.target.Revision != 0 || !c.target.Time.IsZero()
	if !hasPoint || current.History == c.from.History && current.Newest.Index == c.from.Index {
		return c.store.Auth(), nil
	}
	return c.replayUsers(c.from.History)
}

func isLost(err error) bool {
	lasting := []error{archive.ErrCorrupt, archive.ErrNotArchived, archive.ErrEncrypted, archive.ErrUnreadable}
	return slices.ContainsFunc(lasting, func(e error) bool { return errors.Is(err, e) })
}

// replayUsers returns the last readable users of a history.
func (c *usersCheck) replayUsers(history string) (_ *auth.State, err error) {
	d, err := disk.Open(c.options(scratchDir))
	if err != nil {
		return nil, err
	}
	store, err := openStore(d)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close(), osfile.RemoveAll(c.path(scratchDir))) }()
	target := node.ArchiveTarget{History: history, Progress: c.target.Progress}
	if _, err = node.ReplayArchive(c.ctx, c.archive, target, storemachine.New(store), nil); !isLost(err) {
		return store.Auth(), err
	}
	// A restore to an earlier point is the remedy for a corrupt end of the log, so that must not prevent it.
	applied, _, _ := store.Applied()
	if pointApplied, _, _ := c.store.Applied(); applied == 0 || history == c.from.History && applied < pointApplied {
		return nil, fmt.Errorf("%w: %w: %v", ErrUsersUndecided, ErrUsersUnreadable, err)
	}
	c.stoppedBy = err
	return store.Auth(), nil
}

// grantsMore describes an access that old grants and newest does not, or returns "".
func grantsMore(old, newest *auth.State) string {
	switch {
	case !newest.Enabled():
		return ""
	case !old.Enabled():
		return "authentication is disabled, but the archive's newest state requires a login"
	}
	for _, was := range old.Users() {
		switch now, exists := newest.User(was.Name); {
		case !exists:
			return fmt.Sprintf("user %q exists, who has been deleted since", was.Name)
		case len(was.Hash) > 0 && !bytes.Equal(was.Hash, now.Hash):
			return fmt.Sprintf("user %q has a password that has been changed since", was.Name)
		case hasLostPermission(was, old, newest):
			return fmt.Sprintf("user %q has a permission that has been revoked since", was.Name)
		}
	}
	return ""
}

func hasLostPermission(u auth.User, old, newest *auth.State) bool {
	caller := auth.Caller{User: u.Name, Revision: newest.Revision()}
	if u.Has(auth.Root) {
		return newest.MayAdminister(caller) != nil
	}
	return slices.ContainsFunc(u.Roles, func(name string) bool {
		role, _ := old.Role(name)
		return slices.ContainsFunc(role.Permissions, func(p auth.Permission) bool {
			key, end := []byte(p.Key), []byte(p.RangeEnd)
			return p.Access != auth.Write && newest.MayRead(caller, key, end) != nil ||
				p.Access != auth.Read && newest.MayWrite(caller, key, end) != nil
		})
	})
}
