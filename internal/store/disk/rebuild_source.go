package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The requests of a rebuild: see docs/internals/formats.md.
const (
	requestVersions = 1
	requestValues   = 2

	// A page of versions ends with the one that reaches either limit. Values count, although they are fetched later.
	pageVersionsMax, pageBytesMax = 1024, 1 << 20
)

var errMessage = errors.New("invalid rebuild message")

// corruptStore is the store that a placeholder replaces. It is opened read-only on first use.
type corruptStore struct {
	s        *store
	stateErr error // if set, s.state could not be read
	bytes    int64 // of its files
}

// readCorrupt calls read with the corrupt store.
func (f *dataDir) readCorrupt(read func(*corruptStore) error) error {
	f.retiring.Lock()
	defer f.retiring.Unlock()
	if f.replacing.Load() == nil {
		return errReplaced
	}
	if f.old.s == nil {
		if err := f.openCorrupt(); err != nil {
			return err
		}
	}
	return read(&f.old)
}

func (f *dataDir) openCorrupt() error {
	if err := linkedPebble().Rebuild; err != nil {
		return err
	}
	if len(f.corrupt) != 1 {
		return errors.New("it is unknown which store was in use")
	}
	s := f.readOnlyStore(f.corrupt[0])
	_, scan, err := readManifest(s.options().FS, f.store(s.number))
	if err != nil || scan.Corrupt || scan.Records < 2 {
		return errors.New("the MANIFEST is unreadable")
	}
	listed, err := s.readListing()
	if err != nil {
		return err
	}
	if s.db, err = s.openReadOnly(listed); err != nil {
		return err
	}
	f.old.s, f.old.stateErr = s, s.readRecord(stateKey, func(b []byte) bool { return parseState(b, &s.state) })
	for _, size := range listed {
		f.old.bytes += size
	}
	return nil
}

// readOnlyStore returns a store that may be corrupt. Pebble is not open yet.
func (f *dataDir) readOnlyStore(number uint64) *store {
	return &store{
		dataDir: f, number: number, logger: f.Logger, lifecycle: newLifecycle(), pace: newPace(), readOnly: true,
	}
}

// readListing returns the files that the MANIFEST of a read-only store lists, and reads none of them.
func (s *store) readListing() (map[string]int64, error) {
	db, err := s.openReadOnly(nil)
	if err != nil {
		return nil, err
	}
	listed, err := pebblefmt.LiveFiles(db)
	return listed, errors.Join(err, db.Close())
}

// openReadOnly opens Pebble without background work. To read keys, it needs the result of readListing.
func (s *store) openReadOnly(listed map[string]int64) (*pebble.DB, error) {
	o := s.options()
	o.FileCache = newFileCache(cachedFiles(0))
	defer o.FileCache.Unref()
	db, err := pebblefmt.OpenCorrupt(s.dataDir.store(s.number), o, listed)
	if err != nil {
		return nil, firstLine{err}
	}
	return db, nil
}

func (f *dataDir) closeCorrupt() {
	if s := f.old.s; s != nil {
		s.fail(errClosed)
		<-s.closed
		f.old.s = nil
	}
}

// ReadCorrupt serves a request of another member's Rebuild, from the corrupt store for which s is the placeholder.
func (s *store) ReadCorrupt(request []byte) (response []byte, err error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.release()
	if request, err = unseal(request); err != nil {
		return nil, err
	}
	err = s.dataDir.readCorrupt(func(c *corruptStore) (err error) {
		switch request[0] {
		case requestVersions:
			response, err = c.versions(request[1:])
		case requestValues:
			response, err = c.values(request[1:])
		default:
			err = errMessage
		}
		return err
	})
	return seal(response), err
}

// versions returns a page of the versions that reads between two revisions see, without values. It ends early at
// corruption, and never skips a version.
func (c *corruptStore) versions(request []byte) ([]byte, error) {
	if len(request) < 16+positionBytes {
		return nil, errMessage
	}
	p := versionPage{b: []byte{0}}
	p.compacted, p.current = int64(binary.BigEndian.Uint64(request)), int64(binary.BigEndian.Uint64(request[8:]))
	from, key := parsePosition(request[16:]), string(request[16+positionBytes:])
	switch state := c.s.state; {
	case from.mod < 0 || from.sub < 0:
		return nil, errMessage
	case c.stateErr != nil:
		return nil, c.stateErr
	case state.Current < p.current || state.Compacted > p.compacted:
		return nil, errors.New("its store does not have all of these revisions")
	}
	r, err := c.s.Read()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	switch err := r.Versions(0, key, from.mod, from.sub, false, p.visit); {
	case err != nil && p.versions == 0:
		return nil, err
	case err == nil && !p.full():
		p.addHeld()
		p.b[0] = 1
	}
	return p.b, nil
}

// versionPage encodes versions, which arrive sorted by key and then oldest first.
//
// Of a key's versions up to the compacted revision, reads see only the newest, and which one that is shows only when
// the next arrives. So it is held back until then. With versions at 2, 4 and 7, and compacted 5, the page has 4 and 7.
type versionPage struct {
	compacted, current int64
	b                  []byte
	versions, bytes    int
	held               kv.DiskChange // the key's newest version up to compacted so far
}

func (p *versionPage) full() bool { return p.versions >= pageVersionsMax || p.bytes >= pageBytesMax }

func (p *versionPage) visit(key []byte, v *kv.Stored) bool {
	if string(key) != p.held.Key || v.ModRevision > p.compacted {
		p.addHeld()
	}
	switch c := (kv.DiskChange{Key: string(key), Now: *v}); {
	case p.full():
	case v.ModRevision <= p.compacted:
		p.held = c
	case v.ModRevision <= p.current:
		p.add(&c)
	}
	return !p.full()
}

// addHeld adds the held version, unless it is a tombstone before the compacted revision.
func (p *versionPage) addHeld() {
	if v := &p.held.Now; v.ModRevision > 0 && (v.Version.Version > 0 || v.ModRevision == p.compacted) {
		p.add(&p.held)
	}
	p.held = kv.DiskChange{}
}

func (p *versionPage) add(c *kv.DiskChange) {
	p.b = appendListed(p.b, c)
	p.versions, p.bytes = p.versions+1, p.bytes+len(c.Key)+c.Now.Length
}

// values returns the values of those requested versions that the store has and can read.
func (c *corruptStore) values(request []byte) (b []byte, err error) {
	wanted, err := parseListed(request)
	if err != nil {
		return nil, err
	}
	opened, err := c.s.Read()
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	r := opened.(*reader)
	for _, w := range wanted {
		err := r.readVersion([]byte(w.Key), position{w.Now.ModRevision, w.Now.Sub}, true, r.it.SeekGE)
		if err == nil && bytes.Equal(appendSuffix(nil, &r.v), appendSuffix(nil, &w.Now)) {
			b = append(append(b, 1), r.v.Value...)
			continue
		}
		// After an error, an iterator may keep a half-loaded block for the next seek.
		fresh, err := r.it.Clone(pebble.CloneOptions{})
		if err != nil {
			return nil, err
		}
		r.it.Close()
		b, r.it = append(b, 0), fresh
	}
	return b, nil
}

// appendListed appends a version without its value.
func appendListed(b []byte, c *kv.DiskChange) []byte {
	version := appendVersion(nil, c.Key, &c.Now)
	return append(binary.AppendUvarint(b, uint64(len(version))), version...)
}

// parseListed reads at most a page of what appendListed has written.
func parseListed(b []byte) (page []kv.DiskChange, err error) {
	for bytes := 0; len(b) > 0; {
		var n uint64
		var v kv.Stored
		if !uvarint(&b, &n) || n > uint64(len(b)) || len(page) >= pageVersionsMax || bytes >= pageBytesMax {
			return nil, errMessage
		}
		key, err := parseVersion(b[:n], &v)
		if err != nil {
			return nil, errMessage
		}
		page, b, bytes = append(page, kv.DiskChange{Key: string(key), Now: v}), b[n:], bytes+len(key)+v.Length
	}
	return page, nil
}

// seal appends a checksum. Without TLS, nothing else would protect a value in transit.
func seal(b []byte) []byte { return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)) }

// unseal verifies and strips the checksum. The returned message is never empty.
func unseal(b []byte) ([]byte, error) {
	n := len(b) - 4
	//mutant:false 2 disk-rebuild-checksum-ignored
	if n < 1 || binary.LittleEndian.Uint32(b[n:]) != crc32.Checksum(b[:n], castagnoli) {
		return nil, errMessage
	}
	return b[:n], nil
}
