package loader

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
)

func TestEmbeddedBelowClosedDirectory(t *testing.T) {
	nobody.ChdirBelowClosed(t)
	s, _, err := Load(Input{Flags: map[string]string{"data-dir": "data"}, Embedded: true})
	if err != nil {
		t.Fatal(err)
	}
	if s.Dir != "data" {
		t.Errorf("the data directory is %s, which this user cannot reach", s.Dir)
	}
}
