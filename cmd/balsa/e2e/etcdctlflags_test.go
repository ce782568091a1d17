package e2e

import (
	"strings"
	"testing"
)

// TestSecretsStaySecret: an error does not repeat a password.
func TestSecretsStaySecret(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"get", "k", "--password", "hunter2"}, {"--user", "root:hunter2", "get", "k"},
		{"--user", "root:hunter2", "get", "k", "--no-such-flag"}, {"get", "k", "--password", "hunter2", "--limit", "x"},
	} {
		got := try(t, "", args...)
		if got.code == 0 || got.err == "" || strings.Contains(got.err+got.out, "hunter2") {
			t.Errorf("%+v", got)
		}
	}
}
