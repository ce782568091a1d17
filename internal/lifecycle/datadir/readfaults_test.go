package datadir

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

// operatorsFiles are in a member's subdirectories, and in a directory that has the name of a member's file.
var operatorsFiles = []string{"snapshots/monday.db", "store/notes", TimelineName + "/notes"}

// differences lists the files that differ, except for the temporary ones that a failure may leave.
func differences(got, want map[string]string) (names []string) {
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if got[name] != want[name] && !strings.HasSuffix(name, ".new") {
			names = append(names, fmt.Sprintf("%s has %.20q, want %.20q", name, got[name], want[name]))
		}
	}
	return names
}

// checkFailedReads fails each read of an operation in turn. It must report the failure, and succeed when it is
// repeated, or not depend on that read. Either way, it leaves the same files as without a failure.
func checkFailedReads(t *testing.T, prepare func(dir string), do func(fsys vfs.FS, dir string) error) {
	run := func(fsys vfs.FS) map[string]string {
		dir := t.TempDir()
		defer os.RemoveAll(dir)
		prepare(dir)
		before := contents(dir)
		if do(fsys, dir) != nil {
			check(t, do(nosyncfs.OS(), dir))
		}
		after := contents(dir)
		for name, content := range before {
			if strings.HasPrefix(content, "operator") && after[name] != content {
				t.Errorf("%v: the operator's %s is gone", fsys, name)
			}
		}
		return after
	}
	want := run(nosyncfs.OS())
	for fsys := range readfaults.Each(nosyncfs.OS()) {
		if names := differences(run(fsys), want); len(names) > 0 {
			t.Errorf("%v: %s", fsys, strings.Join(names, "; "))
		}
	}
}

func TestFailedReadMakesNoEntryOwn(t *testing.T) {
	prepare := func(dir string) {
		put(t, dir, "old", memberFiles[1])
		put(t, dir, "operator", operatorsFiles...)
	}
	for _, name := range []string{SnapshotsDir, TimelineName} {
		checkFailedReads(t, prepare, func(fsys vfs.FS, dir string) error {
			return removeOwn(fsys, path.Join(dir, name))
		})
		checkFailedReads(t, prepare, func(fsys vfs.FS, dir string) error {
			return MoveOwn(fsys, path.Join(dir, name), path.Join(dir, "moved"))
		})
	}
}

// TestFailedReadDropsNoOldFile: a directory that is partly set aside looks like a file that was created again.
func TestFailedReadDropsNoOldFile(t *testing.T) {
	checkFailedReads(t, func(dir string) {
		put(t, dir, "old", "wal/wal-2", Replacement.Old+"/wal/wal-1")
	}, func(fsys vfs.FS, dir string) error { return Install{fsys, dir, Replacement}.Clear() })
}

func TestFailedReadClaimsNoForeignStore(t *testing.T) {
	checkFailedReads(t, func(dir string) {
		putMember(t, dir, "", Identity{1, 1, 1})
		check(t, ownerFile.Write(nosyncfs.OS(), path.Join(dir, StoreDir), Identity{1, 1, 2}.body()))
	}, ClaimStore)
}

// TestFailedReadOverwritesNoDB: an operator has put a backup in the place of the placeholder.
func TestFailedReadOverwritesNoDB(t *testing.T) {
	checkFailedReads(t, func(dir string) {
		putMember(t, Nested(dir), "", Identity{1, 1, 1})
		put(t, Nested(dir), "operator"+strings.Repeat(" ", dbBytesMin), dbName)
		put(t, Nested(dir), placeholderText, path.Join(WALDir, WALPlaceholderName))
	}, func(fsys vfs.FS, dir string) error { return StampPlaceholder(fsys, Nested(dir), false) })
}

func TestFailedReadsOfOperations(t *testing.T) {
	long.Test(t)
	old, next := Identity{1, 1, 1}, Identity{1, 1, 2}
	member := func(dir string) {
		putMember(t, dir, "old", old)
		put(t, dir, "operator", operatorsFiles...)
	}
	install := func(layout Layout) (func(string), func(vfs.FS, string) error) {
		return func(dir string) {
				put(t, dir, "operator", operatorsFiles...)
				if layout.Clearing != "" {
					putMember(t, dir, "old", old)
				}
				putMember(t, path.Join(dir, cmp.Or(layout.Clearing, layout.Filling)), "new", next)
			}, func(fsys vfs.FS, dir string) error {
				return Install{fsys, dir, layout}.Finish()
			}
	}
	for name, layout := range map[string]Layout{
		"restore": Restore, "migration": Migration,
		"recovery": Recovery(clusterName("a")), "abort": RecoveryAbort(clusterName("a")),
	} {
		t.Run(name, func(t *testing.T) {
			prepare, finish := install(layout)
			checkFailedReads(t, prepare, finish)
		})
	}
	t.Run("replace", func(t *testing.T) {
		checkFailedReads(t, func(dir string) {
			member(dir)
			put(t, path.Join(dir, Replacement.Old), "older", memberFiles...)
			put(t, path.Join(dir, Replacement.Old), "operator", operatorsFiles...)
		}, func(fsys vfs.FS, dir string) error {
			return Replace(fsys, dir, next, OfOperator, func() error { return nil })
		})
	})
	t.Run("discard", func(t *testing.T) {
		checkFailedReads(t, member, func(fsys vfs.FS, dir string) error {
			if IsPresent(nosyncfs.OS(), path.Join(dir, Replacement.Clearing)) { // a start would replace it
				check(t, os.Remove(path.Join(dir, Replacement.Clearing)))
				put(t, dir, "old", memberFiles...)
			}
			return Discard(fsys, dir, old)
		})
	})
	t.Run("set aside", func(t *testing.T) {
		checkFailedReads(t, func(dir string) {
			member(dir)
			check(t, Fence(nosyncfs.OS(), dir, 1, 2))
		}, func(fsys vfs.FS, dir string) error {
			s, err := Inspect(fsys, dir)
			if err := cmp.Or(err, s.Err); err != nil {
				return err
			}
			_, err = SetAside(fsys, s)
			return err
		})
	})
}

// TestFailedReadProvesNoAbsence: after each of these answers, a caller deletes or overwrites files.
func TestFailedReadProvesNoAbsence(t *testing.T) {
	id := Identity{1, 1, 1}
	claims := map[string]func(fsys vfs.FS, dataDir string) bool{
		"is empty": func(fsys vfs.FS, dataDir string) bool {
			names, err := Contents(fsys, Nested(dataDir))
			return err == nil && len(names) == 0
		},
		"has an empty volume": func(fsys vfs.FS, dataDir string) bool {
			isEmpty, _ := IsEmptyVolume(fsys, path.Join(Nested(dataDir), SnapshotsDir))
			return isEmpty
		},
		"has only own files": HasOnlyOwnFiles,
		"is unstarted":       func(fsys vfs.FS, dataDir string) bool { return IsUnstarted(fsys, Nested(dataDir)) },
	}
	for _, test := range []struct {
		claim, file string
		hasMember   bool
	}{
		{"is empty", "wal/wal-1", false}, {"is empty", "notes", false},
		{"has an empty volume", "snapshots/monday.db", false},
		{"is unstarted", "wal/wal-1", false}, {"is unstarted", SummaryName, false},
		{"has only own files", "notes", true}, {"has only own files", "../notes", true},
		{"has only own files", "snapshots/monday.db", true}, {"has only own files", "snap/monday.db", true},
		{"has only own files", TimelineName + "/notes", true},
		{"has only own files", Replacement.Old + "/snapshots/monday.db", true},
	} {
		dir := t.TempDir()
		if test.hasMember {
			putMember(t, Nested(dir), "", id)
		}
		if !claims[test.claim](nosyncfs.OS(), dir) && test.claim != "is unstarted" {
			t.Errorf("without %s, it is false that the directory %s", test.file, test.claim)
		}
		put(t, Nested(dir), "data", test.file)
		for fsys := range readfaults.Each(nosyncfs.OS()) {
			if claims[test.claim](fsys, dir) {
				t.Errorf("%v: with %s, the directory %s", fsys, test.file, test.claim)
			}
		}
	}
}

// TestFailedReadChangesNoKind: a start acts on the kind, so a failure must at most turn it into one that stops it.
func TestFailedReadChangesNoKind(t *testing.T) {
	id, files := Identity{1, 1, 1}, nosyncfs.OS()
	member := func(dir string) {
		putMember(t, Nested(dir), "", id)
		check(t, BlockEtcd(files, Nested(dir)))
	}
	db := strings.Repeat("x", dbBytesMin)
	for want, prepare := range map[Kind]func(dir string){
		Usable: member,
		Etcd:   func(dir string) { put(t, Nested(dir), db, dbName, "wal/0-0.wal") },
		Mixed: func(dir string) {
			member(dir)
			put(t, Nested(dir), db, dbName)
		},
		Unidentified: func(dir string) { put(t, Nested(dir), "", memberFiles[0]) },
		Restored:     func(dir string) { putMember(t, path.Join(Nested(dir), Restore.Filling), "", id) },
		Fenced: func(dir string) {
			member(dir)
			check(t, Fence(files, Nested(dir), 1, 2))
		},
		Forked: func(dir string) {
			member(dir)
			check(t, Stopped{Reverts: []Revert{{1, 9}}, LostWrites: []LostWrite{{}}}.Write(files, Nested(dir), id))
		},
		Recovering: func(dir string) {
			member(dir)
			put(t, Nested(dir), "", RecoveryAbort(clusterName("a")).Clearing+"/"+IdentityName)
		},
		ForeignStore: func(dir string) {
			member(dir)
			check(t, ownerFile.Write(files, path.Join(Nested(dir), StoreDir), Identity{1, 1, 2}.body()))
		},
		NoWAL: func(dir string) {
			member(dir)
			check(t, os.Remove(path.Join(Nested(dir), memberFiles[0])))
		},
		Pending: func(dir string) {
			member(dir)
			check(t, removeEach(files, Nested(dir), memberFiles), Origin{Kind: Recovered}.Write(files, Nested(dir), 1))
			put(t, Nested(dir), "", AppliedPlanName)
		},
		Swapped: func(dir string) {
			putMember(t, dir, "", Identity{2, 1, 2})
			member(dir)
			check(t, removeEach(files, Nested(dir), memberFiles), Origin{Kind: FromBackup}.Write(files, Nested(dir), 1))
		},
	} {
		dir := t.TempDir()
		prepare(dir)
		for fsys := range readfaults.Each(files) {
			s, err := InspectWithEtcd(fsys, dir)
			stops := err != nil || slices.Contains([]Kind{Unreadable, StrayEtcd, Mixed}, s.Kind)
			if s.Kind != want && (!stops || !fsys.HasFailed()) {
				t.Errorf("%v: the directory is %q (%v), want %q", fsys, s.Kind, err, want)
			}
		}
	}
}
