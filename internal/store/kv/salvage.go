package kv

import (
	"bufio"
	"io"
)

// SalvageSnapshot loads a corrupt snapshot into an empty disk, up to its first unreadable block, and opens the store as
// Open does. The keys from lostFrom on are missing or outdated, and so are the users. The history counts as compacted.
func SalvageSnapshot(disk Disk, cacheBytes int64, r io.Reader) (s *Store, lostFrom string, err error) {
	b := blockReader{r: bufio.NewReaderSize(r, keysBlockBytes)}
	l := newSnapshotLoader(&diskLoader{disk: disk})
	l.latestOnly = true
	if err := b.start(); err != nil {
		return nil, "", err
	}
	if err := b.expect(blockRevisions, l.revisions); err != nil {
		return nil, "", err
	}
	decoders := map[byte]func(*decoder){
		blockMembers: l.membersBlock, blockLeases: l.leaseTable, blockAlarms: l.alarmsBlock, blockKeys: l.versions,
	}
	for b.next() == nil && decoders[b.kind] != nil {
		if err := b.decode(decoders[b.kind]); err != nil {
			return nil, "", err
		}
	}
	if l.isInKey {
		latest := l.previous
		latest.lease = 0 // a later version has superseded this one, so its lease may be revoked
		if err := l.write(&latest, true); err != nil {
			return nil, "", err
		}
	}
	l.compacted = l.current
	if err := l.target.writeMetadata(&l.state); err != nil {
		return nil, "", err
	}
	s, err = Open(disk, cacheBytes)
	return s, l.key, err
}
