// Package memberfiles lists the entries of a data directory that belong to its member, for code that replaces the
// member. Add each new file here: otherwise it outlives the member, and applies to the next one. Entries that are not
// listed, such as certificates and audit logs, are the operator's.
package memberfiles

type kind uint8

const (
	data kind = 1 << iota
	checksummed
)

// The lock file is not listed, because it must stay in place while the others move.
var entries = []struct {
	name string
	kind kind
}{
	{"mirror", data}, {"identity", data | checksummed},
	{"wal", data}, {"wal-summary", data}, {"snapshots", data}, {"store", data}, {"discarding", data},
	{"epoch", checksummed}, {"promise", checksummed}, {"founders", checksummed}, {"alone", checksummed},
	{"fenced", checksummed}, {"history", checksummed}, {"stopped", checksummed},
	{"archive-origin", 0}, {"copies", 0}, {"corrupt", 0}, {"downgrade", 0}, {"offers", 0}, {"proxied", 0},
	{"removed", 0}, {"replacing", 0}, {"single", 0}, {"timeline", 0},
}

// All returns every entry. The identity and its mirror are first: once they have moved, no member starts on the rest.
func All() []string { return names(0) }

// Data returns the entries which show that a directory has a member's data.
func Data() []string { return names(data) }

// Checksummed returns the metadata files that consist of a magic, a body and a checksum.
func Checksummed() []string { return names(checksummed) }

func names(k kind) (all []string) {
	for _, e := range entries {
		if e.kind&k == k {
			all = append(all, e.name)
		}
	}
	return all
}
