package kubernetes

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	members = 3
	// patience is the timeout for something that takes a second on an idle host.
	patience = 60 * time.Second
)

var endpointsFlag = flag.String("endpoints", "",
	"run the tests at these servers, whose keys they delete, instead of at Balsa")

// endpoints are the members that the tests use.
var endpoints []string

// program is the path of the balsa binary. It is empty with -endpoints.
var program string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	if *endpointsFlag != "" {
		endpoints = strings.Split(*endpointsFlag, ",")
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "balsa-kubernetes-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	defer proctest.Cleanup()
	stop, err := startBalsa(dir)
	defer stop()
	if err != nil {
		fmt.Println(err)
		return 1
	}
	return m.Run()
}

// startBalsa starts three members, each in its own process. stop stops those that are running.
func startBalsa(dir string) (stop func(), err error) {
	if program, err = proctest.Binary(); err != nil {
		return func() {}, err
	}
	port, release, err := loopback.Reserve(1, 2, 3, 4, 5)
	if err != nil {
		return func() {}, err
	}
	var running []*proctest.Process
	stop = func() {
		for _, p := range running {
			p.Kill()
		}
		release()
	}
	var cluster []proctest.Member
	for i := range members {
		cluster = append(cluster, proctest.Member{Name: fmt.Sprint("k", i),
			Client: fmt.Sprint("127.0.0.1:", port+2*i), Peer: fmt.Sprint("127.0.0.1:", port+2*i+1)})
	}
	for _, m := range cluster {
		args := append([]string{"server", "--watch-progress-notify-interval=1s"}, m.Flags(dir, cluster)...)
		p, err := proctest.StartShared(exec.Command(program, args...))
		if err != nil {
			return stop, err
		}
		running, endpoints = append(running, p), append(endpoints, "http://"+m.Client)
	}
	if err = awaitAll(); err != nil {
		for _, p := range running {
			err = fmt.Errorf("%w\n%s", err, p.Log.Tail())
		}
	}
	return stop, err
}

// awaitAll waits until every member responds.
func awaitAll() error {
	for _, endpoint := range endpoints {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		for {
			try, done := context.WithTimeout(ctx, 2*time.Second)
			_, err = client.Get(try, "a")
			done()
			if err == nil || ctx.Err() != nil {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		cancel()
		client.Close()
		if err != nil {
			return fmt.Errorf("%s does not respond: %w", endpoint, err)
		}
	}
	return nil
}
