package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTruncatedPolicyRevokesNothing(t *testing.T) {
	t.Parallel()
	const role, user = "roles:\n  app: [{access: read, key: k}]\n", "users:\n  ann:\n    roles:"
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	path := filepath.Join(t.TempDir(), "policy.yaml")
	for _, step := range []struct{ policy, want string }{
		{role + user + " [app]", "Role app is granted to user ann"},
		{role + user, "revokes all roles of user ann, and nothing was changed"},
		{"roles:\n  app:\n", "revokes all permissions of role app, and nothing was changed"},
		{role + user + " []", "Role app is revoked from user ann"},
		{role + user + "\n  bob:\n", "User bob created"},
	} {
		noError(t, os.WriteFile(path, []byte(step.policy), 0o600))
		r := try(t, "", "auth", "apply", path, "--endpoints", d.endpoints())
		if !strings.Contains(r.out+r.err, step.want) {
			t.Errorf("%q: got %+v, want %q", step.policy, r, step.want)
		}
	}
}
