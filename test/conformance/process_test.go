package conformance

import (
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// workDir holds the data directories until the tests end.
var workDir string

// allServers are the results of newServers.
var (
	allServersMu sync.Mutex
	allServers   []*proctest.Cluster
)

// newServers returns a cluster without members. Those that no test kills must run until the tests end, and then stop
// cleanly.
func newServers(t testing.TB, command ...string) *proctest.Cluster {
	t.Helper()
	dir, err := os.MkdirTemp(workDir, "cluster")
	noError(t, err)
	servers := proctest.NewSharedCluster(dir, command...)
	allServersMu.Lock()
	defer allServersMu.Unlock()
	allServers = append(allServers, servers)
	return servers
}

func stopAll() (err error) {
	for _, servers := range allServers {
		err = errors.Join(err, servers.Stop())
		servers.Close()
	}
	return err
}
