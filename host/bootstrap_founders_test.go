package host

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// TestFounders: a directory keeps the members that its cluster begins with, for starts that are not told of them.
func TestFounders(t *testing.T) {
	c := newCluster(t, 1)
	m := c.member(1)
	m.start()
	founders := func(given raft.Configuration) string {
		t.Helper()
		got, err := m.host.Founders(given)
		if err != nil {
			t.Fatal(err)
		}
		return got.String()
	}
	expect(t, "of a server that joined", founders(raft.Configuration{}), "()")
	expect(t, "as given", founders(raft.NewConfiguration(1, 2, 3)), "(1 2 3)")
	m.kill()
	m.start()
	expect(t, "after a restart", founders(raft.Configuration{}), "(1 2 3)")

	b := datadir.FoundersFile.Encode(raft.AppendConfiguration(nil, raft.NewConfiguration(1, 2, 3)))
	for i := range b {
		damaged := append([]byte(nil), b...)
		damaged[i] ^= 1
		if _, err := datadir.DecodeFounders(damaged); err == nil {
			t.Errorf("damage at byte %d is not noticed", i)
		}
	}
	for n := range b {
		if _, err := datadir.DecodeFounders(b[:n]); err == nil {
			t.Errorf("a file of %d bytes is taken", n)
		}
	}
}
