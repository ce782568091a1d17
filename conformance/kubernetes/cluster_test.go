package kubernetes

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	members = 3
	// patience is how long a test waits for something that takes a second on a machine that is not busy.
	patience = 60 * time.Second
)

var endpointsFlag = flag.String("endpoints", "",
	"run the tests at these servers, whose keys they delete, instead of at Balsa")

// endpoints are the members that the tests use.
var endpoints []string

// program is the binary of Balsa. It is empty with -endpoints.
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
	stop, err := startBalsa(dir)
	defer stop()
	if err != nil {
		fmt.Println(err)
		return 1
	}
	return m.Run()
}

// startBalsa builds Balsa, and starts three members, each in a process of its own. stop ends those that run.
func startBalsa(dir string) (stop func(), err error) {
	var running []*exec.Cmd
	stop = func() {
		for _, p := range running {
			_ = p.Process.Signal(syscall.SIGTERM)
		}
		for _, p := range running {
			_ = p.Wait()
		}
	}
	program = filepath.Join(dir, "balsa")
	build := exec.Command("go", "build", "-o", program, "./cmd/balsa")
	build.Dir = filepath.Join("..", "..")
	if out, err := build.CombinedOutput(); err != nil {
		return stop, fmt.Errorf("go build ./cmd/balsa: %w\n%s", err, out)
	}
	ports, err := freePorts(2 * members)
	if err != nil {
		return stop, err
	}
	url := func(port int) string { return fmt.Sprintf("http://127.0.0.1:%d", port) }
	var initial []string
	for i := range members {
		initial = append(initial, fmt.Sprintf("k%d=%s", i, url(ports[2*i+1])))
		endpoints = append(endpoints, url(ports[2*i]))
	}
	for i := range members {
		name := fmt.Sprintf("k%d", i)
		log, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			return stop, err
		}
		defer log.Close()
		p := exec.Command(program, "server", "--name="+name, "--data-dir="+filepath.Join(dir, name),
			"--listen-client-urls="+endpoints[i], "--advertise-client-urls="+endpoints[i],
			"--listen-peer-urls="+url(ports[2*i+1]), "--initial-advertise-peer-urls="+url(ports[2*i+1]),
			"--initial-cluster="+strings.Join(initial, ","), "--watch-progress-notify-interval=1s")
		p.Stdout, p.Stderr = log, log
		if err := p.Start(); err != nil {
			return stop, err
		}
		running = append(running, p)
	}
	if err := awaitAll(); err != nil {
		for i := range members {
			log, _ := os.ReadFile(filepath.Join(dir, fmt.Sprintf("k%d.log", i)))
			err = fmt.Errorf("%w\n%s", err, log[max(0, len(log)-2000):])
		}
		return stop, err
	}
	return stop, nil
}

// awaitAll waits until every member answers.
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
			return fmt.Errorf("%s does not answer: %w", endpoint, err)
		}
	}
	return nil
}

// freePorts returns n free ports. They are below those that the system gives to outgoing connections, so that none
// of these takes a port before its member has it.
func freePorts(n int) ([]int, error) {
	var ports []int
	for range 1000 {
		port := 10000 + rand.IntN(20000)
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			continue
		}
		defer l.Close()
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("no %d free ports found", n)
}
