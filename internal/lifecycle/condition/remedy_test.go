package condition

import (
	"strings"
	"testing"
)

// TestRemovalOfANamesake: the command needs the ID, because the server that logs it is about to have the name.
func TestRemovalOfANamesake(t *testing.T) {
	text := Namesake.Remedy(Member{Endpoints: "https://[::2]:2379", Down: 0xab})
	if !strings.HasSuffix(text, "\n  balsa members remove ab --endpoints 'https://[::2]:2379'") {
		t.Errorf("got %s", text)
	}
}

// TestRemedies: a server's own view changes no membership, and its values are quoted.
func TestRemedies(t *testing.T) {
	m := Member{Dir: "-my data", PeerURL: "https://[::1]:2380", Endpoints: "https://[::2]:2379"}
	for kind := range hints {
		text := kind.Remedy(m)
		for _, unwanted := range []string{"balsa members", "http://", " https://", "'-my", " -my", "{"} {
			if strings.Contains(text, unwanted) {
				t.Errorf("%s has %q:\n%s", kind, unwanted, text)
			}
		}
		if kind.MayNeedReplacement() && !strings.Contains(text, "\n  balsa doctor --endpoints 'https://[::2]:2379'\n") {
			t.Errorf("%s does not point to the doctor:\n%s", kind, text)
		}
	}
}
