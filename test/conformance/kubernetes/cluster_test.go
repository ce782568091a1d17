package kubernetes

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// patience is the timeout for something that takes a second on an idle host.
const patience = 60 * time.Second

var endpointsFlag = flag.String("endpoints", "",
	"run the tests at these servers, whose keys they delete, instead of at Balsa")

// servers is the cluster that all tests share. It is nil with -endpoints.
var (
	servers      *proctest.Cluster
	startServers sync.Once
)

// program is the path of the balsa binary. It is empty with -endpoints.
var program string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if *endpointsFlag != "" {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "balsa-kubernetes-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	defer proctest.Cleanup()
	if program, err = proctest.Binary(); err != nil {
		fmt.Println(err)
		return 1
	}
	servers = proctest.NewSharedCluster(dir, program, "server", "--watch-progress-notify-interval=1s")
	defer servers.Close()
	return m.Run()
}

// endpoints returns the URLs of the members that the tests use. The first call starts them.
func endpoints(t testing.TB) (urls []string) {
	t.Helper()
	if servers == nil {
		return strings.Split(*endpointsFlag, ",")
	}
	startServers.Do(func() {
		servers.AddInitial(t, "k0", "k1", "k2")
		servers.Start(t)
	})
	servers.AwaitReady(t)
	for _, address := range servers.Endpoints() {
		urls = append(urls, "http://"+address)
	}
	return urls
}
