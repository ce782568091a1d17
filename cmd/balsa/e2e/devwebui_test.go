package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/devcluster"
)

// TestDevPageWithTLS: only those who can read the client's key can use the web console, and it enforces authentication.
func TestDevPageWithTLS(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	d := startDev(t, dir, 1, nil, "--nodes", "1", "--tls")
	file := filepath.Join(dir, devcluster.CertsDir, "page.txt")
	link, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read the link: %v, %v", info, err)
	}
	page, secret, _ := strings.Cut(strings.TrimSpace(string(link)), "#secret=")
	if log := d.log.String(); strings.Contains(log, secret) || !strings.Contains(log, file) {
		t.Errorf("the log has the secret, or does not say where it is: %s", log)
	}
	expect := func(call, secret, want string) {
		t.Helper()
		r, _ := http.NewRequest("POST", page+"live/v3/"+call, strings.NewReader("{}"))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Balsa-Page-Secret", secret)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, _ := io.ReadAll(response.Body); !strings.Contains(string(got), want) {
			t.Errorf("%s with %q: %s, want %q", call, secret, got, want)
		}
	}
	for _, call := range []string{"balsa/members", "kv/range", "kv/txn", "auth/authenticate"} {
		expect(call, "", "needs the secret")
		expect(call, secret[1:], "needs the secret")
	}
	expect("balsa/members", secret, `"n1"`)
	rebound, _ := http.NewRequest("GET", page, nil)
	rebound.Host = "other.example"
	rebound.Header.Set("User-Agent", "Mozilla/5.0")
	response, err := http.DefaultClient.Do(rebound)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("after DNS rebinding: %s", response.Status)
	}

	for _, command := range []string{"user add root --no-password", "auth enable"} {
		args := append(strings.Fields(command), "--endpoints", d.endpoints())
		if got := tryWith(t, (&devcluster.Cluster{Dir: dir}).Environment(), "", args...); got.code != cli.ExitOK {
			t.Fatalf("%s: %+v", command, got)
		}
	}
	expect("balsa/members", secret, "user name is empty")
}
