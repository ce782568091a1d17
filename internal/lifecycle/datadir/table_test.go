package datadir

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// These tests compare the table with this package's behavior. embed.TestCorruptEntries checks IfCorrupt with a server,
// and tidy.TestClosedLists holds the names.

func TestTableIsDocumented(t *testing.T) {
	var page strings.Builder
	page.WriteString("| Entry | Of | Copy | In a replacement | Void after | If corrupt |\n|---|---|---|---|---|---|\n")
	for _, e := range table {
		name, of := e.Name, "any"
		if ownNames(name) != nil || name == SnapDir {
			name += "/"
		}
		if e.IsServers {
			of = "a server"
		}
		fmt.Fprintf(&page, "| `%s` | %s | %s | %s | %s | %s |\n", name, of,
			[]string{NoMirror: "", HealedByHost: "scrubbed", HealedByWriter: "yes"}[e.Mirror],
			[]string{MovesAside: "moves", Discardable: "moves (bulk)", Used: "is used", Stays: "stays"}[e.Replaced],
			map[Events]string{
				NextStart: "a start", NewIncarnation: "a new incarnation", NewCluster: "a new cluster",
				newIdentity: "a new incarnation or cluster",
			}[e.VoidAfter],
			[]string{
				Unread: "", Ignored: "ignored", Repaired: "repaired", Fatal: "fatal", FatalIfNeeded: "fatal if needed",
			}[e.IfCorrupt])
	}
	script.Generated(t, "../../../docs/internals/formats.md",
		"go test ./internal/lifecycle/datadir -run TestTableIsDocumented -update", page.String())
}

// sampleOf returns the path of a file that a member could have in an entry.
func sampleOf(e Entry) string {
	const number = "0000000000000001"
	for _, name := range []string{"wal-1", "snap-" + number + "-" + number + "-" + number, "current", "segment", number,
		"manual", "epoch"} {
		if ownNames(e.Name).match(name) {
			return path.Join(e.Name, name)
		}
	}
	return e.Name
}

func TestTableSaysWhatAReplacementMoves(t *testing.T) {
	for _, discards := range []bool{false, true} {
		dir, old := t.TempDir(), Identity{1, 1, 1}
		putMember(t, dir, "old", old)
		rows := slices.DeleteFunc(Table(), func(e Entry) bool { return e.Replaced == Used || e.Name == IdentityName })
		for _, e := range rows {
			put(t, dir, "old", sampleOf(e))
		}
		if discards {
			check(t, Discard(nosyncfs.OS(), dir, old))
		}
		check(t, Replace(nosyncfs.OS(), dir, Identity{1, 1, 2}, OfOperator, func() error { return nil }))
		after := contents(dir)
		for _, e := range rows {
			name := sampleOf(e)
			stays := after[name] == "old" || name == LockName && IsPresent(vfs.OS(), path.Join(dir, name))
			isKept := after[path.Join(Replacement.Old, name)] == "old"
			wantKept := e.Replaced == MovesAside || e.Replaced == Discardable && !discards
			if stays != (e.Replaced == Stays) || isKept != wantKept {
				t.Errorf("%s, with Discard: %t: it stays: %t; it has moved aside: %t", name, discards, stays, isKept)
			}
		}
	}
}

func TestTableSaysWhatIsMirrored(t *testing.T) {
	for _, e := range table {
		if e.file == nil {
			continue
		}
		dir, body := t.TempDir(), make([]byte, min(e.file.BodyBytes, 64))
		check(t, e.file.Write(nosyncfs.OS(), dir, body))
		put(t, dir, "corrupt", e.Name)
		_, err := e.file.Read(vfs.OS(), dir)
		if isMirrored := e.Mirror != NoMirror; (err == nil) != isMirrored || err != nil && !errors.Is(err, ErrCorrupt) {
			t.Errorf("a corrupt %s: %v", e.Name, err)
		}
		for _, f := range Files() {
			check(t, f.Heal(nosyncfs.OS(), dir, func(error) {}))
		}
		if isHealed := contents(dir)[e.Name] != "corrupt"; isHealed != (e.Mirror == HealedByHost) {
			t.Errorf("the host repairs %s: %t", e.Name, isHealed)
		}
	}
}

// countingFiles writes each file that this package interprets, and returns whether a file counts in a state.
func countingFiles(t *testing.T, fsys vfs.FS, dir string, id Identity) map[string]func(State) bool {
	founders := raft.Configuration{Members: []raft.Member{{ID: 1, Suffrage: raft.Voter}}}
	_, errEpoch := NextEpoch(fsys, dir, 1)
	_, errPromise := LongestPromise(fsys, dir, time.Second)
	check(t, errEpoch, errPromise, WriteInitialMembers(fsys, dir, founders), AloneFile.Write(fsys, dir, u64(7)),
		Fence(fsys, dir, id.ClusterID, 7), RevertEvidence{Starts: []Start{{}}}.Write(fsys, dir, id),
		Stopped{Reverts: []Revert{{}}}.Write(fsys, dir, id), Origin{Kind: Migrated}.Write(fsys, dir, id.ClusterID),
		Served{Revision: 7}.Write(fsys, dir), RecordRelease(fsys, dir), WritePeerKey(fsys, dir, PeerKey{}),
		Forced{From: 7}.Write(fsys, dir), MarkOriginal(fsys, dir),
		UpdateFacts(fsys, dir, func(f *Facts) { f.BackedUp = map[raft.GroupID]uint64{0: 7} }))
	counts := map[string]func(State) bool{
		AloneFile.Name:   func(s State) bool { return s.Witness != 0 },
		FenceFile.Name:   func(s State) bool { return s.Successor != 0 },
		stoppedFile.Name: func(s State) bool { return s.Reverts != nil },
		OriginName:       func(s State) bool { return s.Origin.Kind != 0 },
		ServedName:       func(s State) bool { return s.LastStart.Served.Revision != 0 },
		releaseName:      func(s State) bool { return s.LastStart.IsThisRelease() },
		forcedName:       func(s State) bool { return s.Force.From != 0 },
		factsName:        func(s State) bool { return s.Facts.BackedUp != nil },
		promiseFile.Name: func(State) bool { d, _ := readPromise(fsys, dir); return d != 0 },
		peerKeyName:      func(State) bool { _, isFound, _ := ReadPeerKey(fsys, dir); return isFound },
		historyFile.Name: func(s State) bool {
			e, _ := ReadRevertEvidence(fsys, dir, s.Identity)
			return e.Starts != nil
		},
		InitialMembersFile.Name: func(State) bool {
			c, _ := InitialMembers(fsys, dir, raft.Configuration{})
			return len(c.Members) > 0
		},
	}
	if _, hasInodes := fingerprintOf(dir); hasInodes {
		counts[originalName] = func(s State) bool { return s.LastStart.Provenance == IsOriginal }
	}
	return counts
}

// TestTableSaysWhatIsVoid: each event leaves all files in place, as a release does that knows none of them.
func TestTableSaysWhatIsVoid(t *testing.T) {
	fsys, id := nosyncfs.OS(), Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	for event, happen := range map[Events]func(dir string) error{
		0:              func(string) error { return nil },
		NextStart:      func(dir string) error { _, err := NextEpoch(fsys, dir, 1); return err },
		NewIncarnation: func(dir string) error { return identityFile.Write(fsys, dir, Identity{1, 2, 4}.body()) },
		NewCluster: func(dir string) error {
			return Manifest{Identity: Identity{5, 2, 3}, PreviousIDs: []uint64{1}}.Write(fsys, dir)
		},
	} {
		dir := t.TempDir()
		putMember(t, dir, "", id)
		counts := countingFiles(t, fsys, dir, id)
		check(t, happen(dir))
		s, err := Inspect(fsys, dir)
		check(t, err, s.Err, s.RecordErr)
		for _, e := range table {
			others := []string{ResultsDir, archiveOriginName, originalName, TokenKeysName, revisionAgesName}
			isOthers := slices.Contains(others, e.Name)
			switch count := counts[e.Name]; {
			case count == nil && e.VoidAfter != 0 && !isOthers:
				t.Errorf("add %s to countingFiles", e.Name)
			case count != nil && count(s) != (e.VoidAfter&event == 0):
				t.Errorf("after the event %03b, %s counts: %t", event, e.Name, count(s))
			}
		}
	}
}

// TestStopIsNotHidden: the kind is that of the more urgent state.
func TestStopIsNotHidden(t *testing.T) {
	dir := t.TempDir()
	putMember(t, dir, "", Identity{1, 2, 3})
	check(t, Fence(nosyncfs.OS(), dir, 1, 7))
	put(t, dir, "", Replacement.Clearing)
	if s, err := Inspect(vfs.OS(), dir); err != nil || s.Kind != Discarding || s.Stop.Reason() != Fenced {
		t.Errorf("the kind is %q, and the reason %q: %v", s.Kind, s.Stop.Reason(), err)
	}
}
