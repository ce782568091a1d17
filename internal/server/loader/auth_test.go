package loader

import (
	"fmt"
	"strings"
	"testing"
)

func TestOpenCalls(t *testing.T) {
	for value, want := range map[string]string{
		"": "[]string(nil)", "none": "[]string{}", "Status, Compact": `{"Status", "Compact"}`,
		"Range": "choose from", "none,Status": "choose from",
	} {
		s, _, err := read(t, nil, []string{"BALSA_AUTH_OPEN_CALLS=" + value}, "")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%#v", s.AuthOpenCalls)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
}
