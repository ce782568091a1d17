package node

import (
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/released"
	"github.com/balsa-raft/balsa/vfs"
)

// TestReleasedProxyRecord: the file of each release protects the proxy address that it records, and no other.
func TestReleasedProxyRecord(t *testing.T) {
	for _, r := range released.Since(t, "0.4.0") {
		dir := filepath.Join(r.Fixture(t, "library-proxied").Unpack(t), released.Subject)
		p := &Process{config: Config{Dir: dir, FS: vfs.OS()}}
		for listed, want := range map[string]bool{"unix://proxy:7000": true, "unix://other:7000": false} {
			if got := p.keepsProxy(listed, "unix://moved:7000"); got != want {
				t.Errorf("%s: keepsProxy(%s) = %v, want %v", r.Name, listed, got, want)
			}
		}
	}
}
