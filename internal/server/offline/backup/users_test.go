package backup

import (
	"path/filepath"
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestUsersThroughEtcdsFile: users survive a round trip through an etcd file, but their tokens do not.
func TestUsersThroughEtcdsFile(t *testing.T) {
	want := auth.Parts{Revision: 9, Enabled: true, TokenKey: []byte("key"), Users: []auth.User{
		{Name: "ann", NoPassword: true, Since: 3},
		{Name: "root", Hash: []byte("#"), Roles: []string{"r", "root"}, Since: 2},
	}, Roles: []auth.Role{{Name: "r", Permissions: []auth.Permission{
		{Key: "a", Access: auth.Write}, {Key: "a", RangeEnd: "\x00"}, {Key: "b", RangeEnd: "c", Access: auth.ReadWrite},
	}}}}
	a, err := auth.Restore(want)
	if err != nil {
		t.Fatal(err)
	}
	l := kv.NewLoader(memdisk.New(), 1<<20, -1)
	l.Auth(a)
	s, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	r := s.Revisions()
	defer r.Close()
	path := filepath.Join(t.TempDir(), "db")
	if _, err := WriteEtcd(path, r, nil); err != nil {
		t.Fatal(err)
	}
	copied, _, err := Read(path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want.TokenKey = nil
	for i := range want.Users {
		want.Users[i].Since = 9
	}
	if got := copied.Auth().Parts(); !reflect.DeepEqual(got, want) {
		t.Errorf("there are\n%+v, want\n%+v", got, want)
	}
	open, _, err := Read(path, Options{WithoutUsers: true})
	if err != nil || open.Auth().Enabled() || len(open.Auth().Users()) > 0 {
		t.Errorf("without users: %+v, %v", open.Auth().Parts(), err)
	}
}
