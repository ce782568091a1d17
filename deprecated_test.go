package balsa

import "testing"

// TestDeprecatedLookups: the deprecated lookup functions keep working.
func TestDeprecatedLookups(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	n, err := Open(ctx, Config{Dir: dir, ID: 26, Members: []Member{{ID: 26, Address: "127.0.0.1:0"}}}, nothing{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for name, find := range map[string]func() (MemberLookup, error){
		"FindPlace":      func() (MemberLookup, error) { return FindPlace(ctx, n.Address(), "") },
		"FindMember":     func() (MemberLookup, error) { return FindMember(ctx, n.Address(), 26) },
		"TLS.FindPlace":  func() (MemberLookup, error) { return (*TLS)(nil).FindPlace(ctx, n.Address(), "") },
		"TLS.FindMember": func() (MemberLookup, error) { return (*TLS)(nil).FindMember(ctx, n.Address(), 26) },
	} {
		if p, err := find(); err != nil || p.Member != 26 || p.Cluster != n.Status().Cluster {
			t.Errorf("%s returns %+v, %v", name, p, err)
		}
	}
}
