package restore

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

func TestGrantsMore(t *testing.T) {
	after := func(s *auth.State, changes ...auth.Change) *auth.State {
		for _, c := range changes {
			var err error
			s, err = s.Change(&c)
			check(t, err)
		}
		return s
	}
	grant := func(key, end string, access auth.Access) auth.Change {
		p := auth.Permission{Key: key, RangeEnd: end, Access: access}
		return auth.Change{Op: auth.RoleGrantPermission, Role: "app", Permission: p}
	}
	revoke := grant("a", "m", 0)
	revoke.Op = auth.RoleRevokePermission
	old := after(auth.New(), []auth.Change{
		{Op: auth.UserAdd, User: "root"}, {Op: auth.UserGrantRole, User: "root", Role: "root"},
		{Op: auth.UserAdd, User: "admin"}, {Op: auth.UserGrantRole, User: "admin", Role: "root"},
		{Op: auth.UserAdd, User: "ann", Hash: []byte("1")}, {Op: auth.RoleAdd, Role: "app"},
		{Op: auth.UserGrantRole, User: "ann", Role: "app"}, grant("a", "m", auth.ReadWrite), {Op: auth.Enable},
	}...)
	for i, c := range []struct {
		changes []auth.Change
		want    string
	}{
		{[]auth.Change{{Op: auth.UserAdd, User: "bob"}}, ""},
		{[]auth.Change{{Op: auth.Disable}}, ""},
		{[]auth.Change{revoke, grant("a", "z", auth.ReadWrite)}, ""},
		{[]auth.Change{{Op: auth.UserDelete, User: "ann"}}, "deleted"},
		{[]auth.Change{{Op: auth.UserChangePassword, User: "ann", Hash: []byte("2")}}, "password"},
		{[]auth.Change{{Op: auth.UserChangePassword, User: "ann"}}, "password"},
		{[]auth.Change{{Op: auth.UserRevokeRole, User: "admin", Role: "root"}}, "revoked"},
		{[]auth.Change{{Op: auth.RoleDelete, Role: "app"}}, "revoked"},
		{[]auth.Change{grant("a", "m", auth.Read)}, "revoked"},
		{[]auth.Change{grant("a", "m", auth.Write)}, "revoked"},
		{[]auth.Change{revoke, grant("a", "l", auth.ReadWrite)}, "revoked"},
	} {
		got := grantsMore(old, after(old, c.changes...))
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
	if got := grantsMore(auth.New(), old); !strings.Contains(got, "requires a login") {
		t.Errorf("before authentication was enabled: %q", got)
	}
}
