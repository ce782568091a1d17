// Command example runs one replicated counter on hashicorp/raft and on Balsa, and measures its throughput on each:
// three servers in one process, over loopback TCP, with fsync.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

func main() {
	dir := flag.String("dir", "", "parent of the data directories (default: the temporary directory)")
	duration := flag.Duration("duration", 5*time.Second, "length of each of the six measurements")
	flag.Parse()
	fmt.Println("| Library | Clients | Writes per second | p50 latency | p99 latency |\n|---|---:|---:|---:|---:|")
	if err := cmp.Or(
		run("hashicorp/raft", openHashicorp, *dir, *duration),
		run("Balsa", openBalsa, *dir, *duration),
	); err != nil {
		log.Fatal(err)
	}
}

// run starts three servers, and prints a row for each number of clients.
func run(name string, open opener, parent string, duration time.Duration) error {
	dir, err := os.MkdirTemp(parent, "counter")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var leader consensus
	for _, id := range []raft.ServerID{"a", "b", "c"} {
		conf := raft.DefaultConfig()
		conf.LocalID, conf.LogLevel = id, "off"
		conf.BatchApplyCh, conf.MaxAppendEntries = true, 1024 // hashicorp/raft's largest batches
		s, err := open(conf, &counter{}, filepath.Join(dir, string(id)))
		if err != nil {
			return err
		}
		defer s.close()
		if leader == nil {
			leader, err = s, bootstrap(s, id)
		} else {
			err = leader.AddVoter(id, s.address, 0, 0).Error()
		}
		if err != nil {
			return err
		}
	}
	for _, clients := range []int{1, 16, 256} {
		start := time.Now()
		latencies, err := load(leader, clients, start.Add(duration))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		n, elapsed := len(latencies), time.Since(start)
		slices.Sort(latencies)
		fmt.Printf("| %s | %d | %.0f | %.2f ms | %.2f ms |\n", name, clients, float64(n)/elapsed.Seconds(),
			latencies[n/2].Seconds()*1000, latencies[n*99/100].Seconds()*1000)
	}
	return nil
}

func bootstrap(s server, id raft.ServerID) error {
	err := s.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: id, Address: s.address}}}).Error()
	if err == nil {
		<-s.LeaderCh()
	}
	return err
}

// load has each client write 128-byte commands, one at a time, and returns their latencies.
func load(leader consensus, clients int, until time.Time) ([]time.Duration, error) {
	latencies, errs := make([][]time.Duration, clients), make([]error, clients)
	command := make([]byte, 128)
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			for more := true; more; more = errs[i] == nil && time.Now().Before(until) {
				start := time.Now()
				errs[i] = leader.Apply(command, 0).Error()
				latencies[i] = append(latencies[i], time.Since(start))
			}
		})
	}
	running.Wait()
	return slices.Concat(latencies...), cmp.Or(errs...)
}
