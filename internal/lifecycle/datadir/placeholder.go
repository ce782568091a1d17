package datadir

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A placeholder is a text file in a directory of etcd. The one in WALDir keeps an etcd that is started there by mistake
// from bootstrapping an empty cluster. The one in SnapDir has a stamp, and on request a twin at the path of etcd's db.
// Earlier releases have given a flat directory one at the path of SnapDir itself. See docs/adr/0039.

const (
	placeholderStart = "This data directory belongs to Balsa."
	placeholderText  = placeholderStart + " This file keeps etcd from starting an empty cluster here.\n" +
		"To return to etcd, see docs/operate/migrate-from-etcd.md.\n"
	stampPrefix = "This file has no data, and a copy of it is not a backup.\nStamp: "
)

// placeholderStamp tells a placeholder from its earlier copies, and from those of other members. Releases up to 0.5.0
// write none, which counts as zero.
type placeholderStamp struct {
	owner uint64 // the incarnation that has written it
	count uint64
}

// stampFile has the last stamp that is known to be in the placeholder: its fields, u64 each. Like the placeholder, it
// stays when the member is replaced.
var stampFile = File{Name: StampName, Noun: "a stamp", Magic: "BALSAPS1", BodyBytes: 16}

func (s placeholderStamp) body() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, s.owner), s.count)
}

func stampOf(body []byte) placeholderStamp {
	return placeholderStamp{binary.LittleEndian.Uint64(body), binary.LittleEndian.Uint64(body[8:])}
}

func (s placeholderStamp) text() string {
	// With the same start, a truncated placeholder could equal one without a stamp.
	start := strings.Replace(placeholderText, ". ", ".\n", 1)
	return start + stampPrefix + hex.EncodeToString(stampFile.Encode(s.body())) + "\n"
}

// parseStamp fails for a placeholder that is corrupt.
func parseStamp(text string) (_ placeholderStamp, ok bool) {
	_, digits, _ := strings.Cut(text, stampPrefix)
	content, _ := hex.DecodeString(strings.TrimSpace(digits)) // the checksum fails too
	body, err := stampFile.decode(content)
	if err != nil {
		return placeholderStamp{}, text == placeholderText
	}
	return stampOf(body), true
}

// readStart returns the start of a file, which is longer than dbBytesMin if the file is, or "" after any error.
func readStart(fsys vfs.FS, name string) string {
	if text := linkedText(name); text != "" {
		return text
	}
	content, _ := (&File{Name: name, BodyBytes: dbBytesMin}).readIn(fsys, "")
	return string(content)
}

// IsPlaceholder reports whether a file that starts with this text is a placeholder.
func IsPlaceholder(start string) bool { return strings.HasPrefix(start, placeholderStart) }

func snapPlaceholderPath(dataDir string) string {
	return fspath.Join(Nested(dataDir), snapPlaceholderName)
}

// findPlaceholder returns the path of the placeholder that has a data directory's latest stamp, or "".
func findPlaceholder(fsys vfs.FS, dataDir string) string {
	snap := fspath.Join(Nested(dataDir), SnapDir)
	if !isDir(fsys, snap) {
		// An application may have a file of its own with this name.
		isOwn := IsPlaceholder(readStart(fsys, snap)) || IsPresent(fsys, fspath.Join(dataDir, StampName))
		if isOwn && IsPresent(fsys, snap) {
			return snap
		}
		return ""
	}
	db, own := DBPath(dataDir), snapPlaceholderPath(dataDir)
	_, isStamped := parseStamp(readStart(fsys, db))
	switch {
	case HasEtcdDB(fsys, dataDir):
		return ""
	case !isStamped && IsPresent(fsys, own):
		return own
	case IsPresent(fsys, db):
		return db
	}
	return ""
}

// ListBesidePlaceholder lists SnapDir without the db, and without placeholders.
func ListBesidePlaceholder(fsys vfs.FS, snapDir string) ([]string, error) {
	names, err := List(fsys, snapDir)
	own := patterns{fspath.Base(dbName), fspath.Base(snapPlaceholderName), oldLinks}
	return slices.DeleteFunc(names, own.match), err
}

// BlockEtcd creates the files by which deployers recognize a member of etcd, in a member directory that is not flat.
func BlockEtcd(fsys vfs.FS, dir string) error {
	text := placeholderText
	if last := lastStamp(fsys, dir); last.count > 0 { // otherwise the new placeholder would be stale
		text = last.text()
	}
	// First, because only this file stops etcd while the placeholder of a flat directory is replaced.
	//mutant:later 2 etcd-unblocked-during-a-move
	if err := createInDir(fsys, fspath.Join(dir, WALDir), WALPlaceholderName, placeholderText); err != nil {
		return err
	}
	snap := fspath.Join(dir, SnapDir)
	if IsPlaceholder(readStart(fsys, snap)) {
		if err := RemoveAll(fsys, snap); err != nil {
			return err
		}
	}
	return createInDir(fsys, snap, fspath.Base(snapPlaceholderName), text)
}

// createInDir creates a placeholder and its directory in one step. After a crash, the directory alone would look like
// etcd's, with a lost db.
func createInDir(fsys vfs.FS, dir, name, text string) error {
	if has, err := exists(fsys, fspath.Join(dir, name)); has || err != nil {
		return err
	}
	write := func(in string) error {
		return errors.Join(fsys.MkdirAll(in), WriteFile(fsys, fspath.Join(in, name), strings.NewReader(text)))
	}
	if IsPresent(fsys, dir) {
		return write(dir)
	}
	if err := write(dir + ".tmp"); err != nil {
		return err
	}
	return Move(fsys, dir+".tmp", dir)
}

// lastStamp returns what a member directory has recorded, or zero.
func lastStamp(fsys vfs.FS, dir string) placeholderStamp {
	if body, err := stampFile.Read(fsys, dir); err == nil {
		return stampOf(body)
	}
	return placeholderStamp{}
}

// StampPlaceholder makes all copies of a member's placeholder stale. It creates one that is missing, unless the
// directory is flat. Afterwards the path of etcd's db has a placeholder if withDB is set, and otherwise nothing. A db
// with data always stays.
func StampPlaceholder(fsys vfs.FS, dir string, withDB bool) error {
	dataDir := dataDirOf(fsys, dir)
	checked := &checkedFS{FS: fsys}
	if dataDir != dir && !HasEtcdDB(checked, dataDir) && checked.err == nil {
		if err := BlockEtcd(fsys, dir); err != nil {
			return err
		}
	}
	name, last := findPlaceholder(checked, dataDir), lastStamp(checked, dir)
	if name == "" || checked.err != nil { // the file may be a db that an operator has put there
		return checked.err
	}
	m, err := ReadManifest(fsys, dir)
	if err != nil {
		return err
	}
	s := placeholderStamp{m.Incarnation, last.count + 1}
	//mutant:later stamp-recorded-before-its-placeholder
	err = writePlaceholders(fsys, dataDir, name, s.text(), withDB)
	if err == nil {
		err = stampFile.Write(fsys, dir, s.body())
	}
	return err
}

// writePlaceholders replaces the placeholder that findPlaceholder has found, and its twin.
func writePlaceholders(fsys vfs.FS, dataDir, found, text string, withDB bool) error {
	write := func(name string) error { return WriteFile(fsys, name, strings.NewReader(text)) }
	if fspath.Base(found) == SnapDir {
		return write(found)
	}
	// First, because it may be stale after a rollback, and counts as soon as the db is gone.
	err := write(snapPlaceholderPath(dataDir))
	db := DBPath(dataDir)
	switch {
	case err != nil:
	case withDB:
		err = write(db)
	default:
		err = errors.Join(removeFile(fsys, db), removeFile(fsys, db+".new"))
	}
	if err != nil {
		return err
	}
	return removeLinksIn(fsys, fspath.Dir(db))
}

// checkPlaceholder fails if a member's placeholder was overwritten with an earlier copy, or with another member's.
func checkPlaceholder(fsys vfs.FS, dir string) error {
	dataDir := dataDirOf(fsys, dir)
	name := findPlaceholder(fsys, dataDir)
	if name == "" || name == snapPlaceholderPath(dataDir) && mayHaveStampedOnlyDB(fsys, dir) {
		return nil
	}
	found, isIntact := parseStamp(readStart(fsys, name))
	last := lastStamp(fsys, dir)
	m, err := ReadManifest(fsys, dir)
	isForeign := found != placeholderStamp{} && found.owner != last.owner && found.owner != m.Incarnation
	isStale := found.count < last.count
	//mutant:true swapped-placeholder-hides-a-restore
	if err != nil || !isIntact || !isForeign && !isStale {
		return nil
	}
	return invalid("%s was replaced with an earlier copy or with another member's, but it is only a placeholder, so "+
		"nothing was restored. The member's data is in %s: to start with that, delete the placeholder; to restore a "+
		`snapshot, move that directory away, and run "balsa snapshot restore"`, name, dir)
}

// mayHaveStampedOnlyDB reports whether the last start may have been by a release up to 0.8.0. Without that, a copy that
// has dropped its db would be rejected for the placeholder from before a rollback.
func mayHaveStampedOnlyDB(fsys vfs.FS, dir string) bool {
	last := lastRelease(fsys, dir)
	return last == "" || last == "0.8.0"
}

// HasOwnPlaceholder reports whether a member's placeholder is in place.
func HasOwnPlaceholder(fsys vfs.FS, dir string) bool {
	return findPlaceholder(fsys, dataDirOf(fsys, dir)) != "" && checkPlaceholder(fsys, dir) == nil
}

// LonePlaceholderError is the error for a server that would bootstrap a cluster beside a placeholder.
func (s State) LonePlaceholderError() error {
	return invalid("%s has Balsa's placeholder, but not the member's data. A copy of member/snap, or of a member/ "+
		"from Balsa 0.5.0 or earlier, is not a backup: restore a snapshot or a copy of the whole data directory. To "+
		"start an empty cluster, delete member/", s.Dir)
}
