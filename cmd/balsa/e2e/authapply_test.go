package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

func TestTruncatedPolicyRevokesNothing(t *testing.T) {
	t.Parallel()
	const role, user = "roles:\n  app: [{access: read, key: k}]\n", "users:\n  ann:\n    roles:"
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	path := filepath.Join(t.TempDir(), "policy.yaml")
	for _, step := range []struct{ policy, want string }{
		{role + user + " [app]", "Role app is granted to user ann"},
		{role + user, "revokes all roles of user ann, and nothing was changed"},
		{role + user + "\n#     - app\n", "Role app is revoked from user ann"},
		{role + user + " [app]", "Role app is granted to user ann"},
		{role + user + " # [app]\n", "Warning: the file ends in comments after line 5, and it revokes all roles"},
		{role + user + " [app]", "Role app is granted to user ann"},
		{"roles:\n  app:\n  # - {access: read, key: k}\n", "is revoked from role app"},
		{role + user + " [app]", "is granted to role app"},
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

// TestPruneLastOfAKind: only a section that is explicitly empty deletes all, and a truncated file deletes no user.
func TestPruneLastOfAKind(t *testing.T) {
	t.Parallel()
	const roles, users = "roles:\n  app: [{access: read, key: k}]\n", "users:\n  ann: {}\n"
	const full = roles + "users:\n  ann: {roles: [app]}\n"
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	path := filepath.Join(t.TempDir(), "policy.yaml")
	for _, step := range []struct {
		policy, want string
		code         int
	}{
		{users + "roles: {}\n", "Role app deleted", cli.ExitOK},
		{users, "The file lists no roles, so --prune keeps", cli.ExitOK},
		{users + "roles:\n", "The file lists no roles", cli.ExitOK},
		{"roles:\n" + users, "The file lists no roles", cli.ExitOK},
		{roles + "users: {}\n", "User ann deleted", cli.ExitOK},
		{roles, "The file lists no users, so --prune keeps", cli.ExitOK},
		{"users:\n" + roles, "The file lists no users", cli.ExitOK},
		{roles + "users:\n  O’Brien: {}\n", "User ann deleted", cli.ExitOK},
		{roles + "users:\n", "may be truncated", cli.ExitInput},
		{roles + "  other:\n", "may be truncated", cli.ExitInput},
	} {
		var r outcome
		for _, policy := range []string{full, step.policy} {
			noError(t, os.WriteFile(path, []byte(policy), 0o600))
			r = try(t, "", "auth", "apply", "--prune", path, "--endpoints", d.endpoints())
		}
		deletes := strings.Contains(step.want, "deleted")
		if r.code != step.code || !strings.Contains(r.out+r.err, step.want) ||
			strings.Contains(r.out, "deleted") != deletes {
			t.Errorf("%q: got %+v, want %q", step.policy, r, step.want)
		}
	}
}

// TestBlankLinesInPasswordFile: they are no part of a new password, and a user whose password has them keeps it.
func TestBlankLinesInPasswordFile(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	policy, password := filepath.Join(t.TempDir(), "policy.yaml"), filepath.Join(t.TempDir(), "password")
	user := "{roles: [root], password-file: " + password + "}"
	noError(t, os.WriteFile(policy, []byte("users: {root: "+user+", ann: "+user+"}"), 0o600))
	noError(t, os.WriteFile(password, []byte("pw\n \n"), 0o600))
	const root = "root:pw\n "
	for _, args := range [][]string{
		{"user", "add", root}, {"auth", "enable"}, {"auth", "apply", policy, "--user", root},
		{"get", "k", "--user", root}, {"get", "k", "--user", "ann:pw"},
	} {
		r := try(t, "", append(args, "--endpoints", d.endpoints())...)
		if r.code != cli.ExitOK || args[1] == "apply" && strings.Count(r.err, "blank lines") != 2 {
			t.Fatalf("%q: %+v", args, r)
		}
	}
}
