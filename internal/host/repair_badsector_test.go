package host

import (
	"bytes"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
)

// TestStartWithBadSector: whichever file has one, the member starts, and keeps its promises.
func TestStartWithBadSector(t *testing.T) {
	for line := range strings.Lines(newBareQuorum(t).victim.fs.String()) {
		name := strings.Trim(strings.Fields(line)[0], "*")
		t.Run(name, func(t *testing.T) {
			r := newBareQuorum(t)
			m := r.victim
			m.kill()
			offset := max(bytes.Index(contents(t, m.fs, name), []byte("latest")), 0)
			m.starts++
			config := m.config()
			config.FS = readfaults.BadSector(m.fs, name, int64(offset), syscall.EIO)
			h, err := Open(config)
			r.must(err)
			_, err = h.Join(testGroup, r.raft, &recorder{})
			r.must(err)
			r.restartAfter(func() {})
			r.expectHonorsSentState()
		})
	}
}
