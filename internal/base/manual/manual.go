// Package manual has the addresses of the manual's pages, for messages. A user of a binary has no clone, and so cannot
// open a bare path.
package manual

// URL returns the address of a page of the current manual. path is relative to the repository's root, and may have an
// anchor. A page that a release prints must stay: see internal/dev/tidy/testdata/printed-links.txt.
func URL(path string) string { return URLAt("main", path) }

// URLAt returns the address of a page at a Git branch or tag.
func URLAt(ref, path string) string {
	return "https://github.com/balsa-raft/balsa/blob/" + ref + "/" + path
}
