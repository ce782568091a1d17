package datadir

import (
	"encoding/hex"
	"os"
	"path"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

const unreadableFile = "/proc/self/ns/mnt"

// TestOldLinks: a member starts on the links of 0.8.0, and on what copies make of them. None of that stays.
func TestOldLinks(t *testing.T) {
	stamp := placeholderStamp{7, 3}
	hop := linkPrefix + hex.EncodeToString(stampFile.Encode(stamp.body()))
	for name, c := range map[string]struct{ links, files map[string]string }{
		"intact":     {links: map[string]string{"db": hop, hop: unreadableFile, "db.new": hop}},
		"dropped":    {},
		"dangling":   {links: map[string]string{"db": hop}},
		"resolved":   {links: map[string]string{"db": unreadableFile, hop: unreadableFile}},
		"empty":      {files: map[string]string{"db": "", hop: ""}},
		"as targets": {files: map[string]string{"db": hop, hop: unreadableFile}},
	} {
		data, files := t.TempDir(), nosyncfs.OS()
		dir := Nested(data)
		putMember(t, dir, "old", Identity{1, 1, 7})
		put(t, dir, placeholderText, path.Join(WALDir, WALPlaceholderName))
		_, err := NextEpoch(files, dir, 1)
		check(t, err, stampFile.Write(files, dir, stamp.body()), os.Mkdir(dir+"/snap", 0o700))
		for file, target := range c.links {
			check(t, os.Symlink(target, path.Join(dir, SnapDir, file)))
		}
		for file, content := range c.files {
			put(t, dir, content, path.Join(SnapDir, file))
		}
		if s, err := InspectWithEtcd(files, data); s.Kind != Usable {
			t.Errorf("%s: got %s, %v, %v", name, s.Kind, s.Err, err)
		}
		check(t, StampPlaceholder(files, dir, false))
		if names, err := files.List(dir + "/snap"); !slices.Equal(names, []string{"placeholder"}) {
			t.Errorf("%s: got %q, %v", name, names, err)
		}
		if !HasOnlyOwnFiles(files, data) {
			t.Errorf("%s: the placeholder counts as an operator's file", name)
		}
	}
}

func TestOldLinksInKeptFiles(t *testing.T) {
	data := t.TempDir()
	wantLeft := map[string]int{
		"member/before-recovery-1/snap": 1, "member/before-recovery-1/member/snap": 1, "member.old/snap": 1,
		"replaced-1/corrupt/replaced/snap": 1, "before-rollback-1/member/snap": 1, "another-server/member/snap": 3,
	}
	for snap := range wantLeft {
		put(t, data, "operator", snap+"/monday.db")
		check(t, os.Symlink(linkPrefix+"00", path.Join(data, snap, "db")),
			os.Symlink(unreadableFile, path.Join(data, snap, linkPrefix+"00")))
	}
	check(t, os.Symlink("another-server", path.Join(data, "replaced-2")), RemoveOldLinks(nosyncfs.OS(), Nested(data)))
	for snap, want := range wantLeft {
		if left, err := os.ReadDir(path.Join(data, snap)); len(left) != want {
			t.Errorf("%s has %v, %v", snap, left, err)
		}
	}
}
