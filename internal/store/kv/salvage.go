package kv

import (
	"bufio"
	"io"
)

// SalvageSnapshot reads a corrupt snapshot into memory, up to its first unreadable block. The keys from lostFrom on are
// missing or outdated, and so are the users. The history counts as compacted.
func SalvageSnapshot(r io.Reader) (s *Store, lostFrom string, err error) {
	b := blockReader{r: bufio.NewReaderSize(r, keysBlockBytes)}
	l := loader{state: newState(), missingLeases: map[int64]struct{}{}}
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
	if l.chain != nil { // its last version is missing, so it is not attached to a lease
		l.chain.latest.lease = 0
	}
	l.keys.finishLoad()
	l.compacted = l.current
	return newStore(l.state), string(l.key), nil
}
