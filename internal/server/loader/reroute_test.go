package loader

import (
	"strings"
	"testing"
)

func TestAutoReroute(t *testing.T) {
	for args, isOff := range map[string]bool{"": false, "--auto-reroute": false, "--auto-reroute=false": true} {
		s, _, err := read(t, strings.Fields(args), nil, "")
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		if s.NoAutoReroute != isOff {
			t.Errorf("%q: NoAutoReroute is %v", args, s.NoAutoReroute)
		}
	}
	if _, _, err := read(t, nil, []string{"BALSA_AUTO_REROUTE=sometimes"}, ""); err == nil {
		t.Error("an invalid value is accepted")
	}
}
