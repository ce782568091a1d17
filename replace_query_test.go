package balsa

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/wire"
)

// FuzzReplaceQuery: a parsed query always names the member whose certificate the transport has verified.
func FuzzReplaceQuery(f *testing.F) {
	for _, s := range []string{"=a.2.3", "=a.2.3x", "=0_a.2.3", "= a.2.3", "=", "&a.0"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		parseNextGroup(s)
		if q, ok := peerquery.ParseReplace(s); ok && !strings.HasPrefix(s, wire.AsMember+q.Member.Hex()+".") {
			t.Errorf("%q is parsed as %v", s, q)
		}
	})
}
