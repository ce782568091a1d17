package recorder

import "testing"

const (
	moveMarker = "/move-to-member"
	stamp      = "placeholder-stamp 0 42414c5341505331" // BALSAPS1
)

// moved are the markers of a data directory whose files have all moved into member/.
var moved = markers{"!" + moveMarker, "!/identity", "!/store", "/member/identity", "/member/" + stamp}

// TestMemberDirectory records what a server has in member/ besides the library's files.
func TestMemberDirectory(t *testing.T) {
	t.Parallel()
	nested := append(markers{"/member/snap/placeholder", "/member/wal/placeholder.wal"}, moved...)
	record(t, "member-directory", "The only member was stopped.", nested, starts{restartTo(nested...)}, func(s *scene) {
		s.bootstrap("", m0)
		s.stop(m0)
	})
	const owner = "/disk/member-dir"
	record(t, "wal-dir", "The only member, which has a --wal-dir, was killed.",
		markers{owner, "/disk/wal-*", "/member/wal/member-dir"}, starts{restartTo(owner)}, func(s *scene) {
			s.bootstrap("--wal-dir=m0/disk", m0) // in the data directory, so that the link to it is relative
		})
}

// TestOldWAL interrupts memberdir.Dirs.SetAsideOldWAL.
func TestOldWAL(t *testing.T) {
	t.Parallel()
	const disk = "/../disk/"
	const partial, done = disk + "replaced-partial", disk + "replaced-[0-9]*/wal-*"
	recordStages(t, "old-wal", "A backup was restored beside the old WAL in --wal-dir, and the next start was killed.",
		[]stage{
			{"moving", markers{partial + "/wal-*", disk + "wal-*"}},
			{"moved", markers{partial + "/wal-*", "!" + disk + "wal-*"}},
			{"renamed", markers{done, "!" + partial}},
		}, starts{restartTo(done, "!"+partial, disk+"wal-*")}, func(s *scene) {
			s.bootstrap("--wal-dir=disk", m0)
			s.Run(s.t, "snapshot save backup.db --endpoints="+clientURL(m0))
			s.Put(s.t, m0, "later", "only in the old WAL")
			s.stop(m0)
			s.wipe(m0)
			s.Run(s.t, "snapshot restore backup.db "+identityFlags(m0, m0))
			s.wipe("backup.db")
			s.interrupt(s.server(m0))
		})
}

// TestPlaceholder records placeholders that a server rejects, which it can only if it reads their stamps.
func TestPlaceholder(t *testing.T) {
	t.Parallel()
	record(t, "placeholder-stale", "The placeholder was replaced with an earlier copy.",
		markers{stamp}, starts{restart}, func(s *scene) {
			s.bootstrap("", m0)
			s.stop(m0)
			revert := s.save(memberFile(m0, "snap"))
			s.start(m0)
			s.stop(m0)
			revert()
		})
	record(t, "placeholder-foreign", "The placeholder was replaced with that of another cluster's member.",
		markers{stamp}, starts{restart}, func(s *scene) {
			s.bootstrap("", m1)
			s.stop(m1)
			s.bootstrap("", m0)
			s.stop(m0)
			s.copy(s.path(memberFile(m1, "snap")), s.path(memberFile(m0, "snap")))
		})
}

// TestFlatDirectory interrupts memberdir.Dirs.Move.
func TestFlatDirectory(t *testing.T) {
	t.Parallel()
	recordStages(t, "move", "The first start on a flat directory was killed.", []stage{
		{"marked", markers{moveMarker, "!/member/wal/placeholder.wal"}},
		{"wal-placeholder", markers{moveMarker, "/member/wal/placeholder.wal", "/member/snap", "/mirror"}},
		{"snap-removed", markers{moveMarker, "/member/wal/placeholder.wal", "!/member/snap", "/mirror"}},
		{"mirror-moved", markers{moveMarker, "/member/mirror", "/identity"}},
		{"identity-moved", markers{moveMarker, "/member/identity", "/store"}},
		{"store-moved", markers{moveMarker, "/member/store", "/founders"}},
		{"stamped", markers{moveMarker, "/member/" + stamp}},
		{"flat-files-removed", markers{moveMarker, "!/lock", "!/placeholder-stamp"}},
	}, starts{restartTo(moved...)}, func(s *scene) {
		s.fixture.Keys = s.adoptFlat().Keys
		s.interrupt(s.server(m0))
	})
}
