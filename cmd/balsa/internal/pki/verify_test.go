package pki

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/testkit/testcerts"
)

func TestShowVerifies(t *testing.T) {
	for replaced, want := range map[string]string{"ca.crt": "not trusted", "n1.key": "does not match"} {
		p, other := testcerts.NewPKI(t, "n1"), testcerts.NewPKI(t, "n1")
		app := &cli.App{Stdout: io.Discard, Stderr: io.Discard}
		if err := showCerts(app, []string{p.Dir}); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(other.Path(replaced), p.Path(replaced)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(showCerts(app, []string{p.Dir})); !strings.Contains(got, want) {
			t.Errorf("with another %s: got %s, want %q", replaced, got, want)
		}
	}
}
