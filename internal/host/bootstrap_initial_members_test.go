package host

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// TestInitialMembersAreStored: a directory stores its cluster's initial members, for starts that are not given them.
func TestInitialMembersAreStored(t *testing.T) {
	c := newCluster(t, 1)
	m := c.member(1)
	m.start()
	initialMembers := func(given raft.Configuration) string {
		t.Helper()
		got, err := m.host.InitialMembers(given)
		if err != nil {
			t.Fatal(err)
		}
		return got.String()
	}
	expect(t, "of a server that joined", initialMembers(raft.Configuration{}), "()")
	expect(t, "as given", initialMembers(raft.NewConfiguration(1, 2, 3)), "(1 2 3)")
	m.kill()
	m.start()
	expect(t, "after a restart", initialMembers(raft.Configuration{}), "(1 2 3)")

	b := datadir.InitialMembersFile.Encode(raft.AppendConfiguration(nil, raft.NewConfiguration(1, 2, 3)))
	for i := range b {
		corrupt := append([]byte(nil), b...)
		corrupt[i] ^= 1
		if _, err := datadir.DecodeInitialMembers(corrupt); err == nil {
			t.Errorf("corruption at byte %d is not detected", i)
		}
	}
	for n := range b {
		if _, err := datadir.DecodeInitialMembers(b[:n]); err == nil {
			t.Errorf("a file of %d bytes is taken", n)
		}
	}
}
