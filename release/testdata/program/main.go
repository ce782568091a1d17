// This program uses all three of Balsa's importable modules: see .ci/modules.
package main

import (
	"fmt"
	"log"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsaprom"
	"github.com/balsa-raft/balsa/hashicorp"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	collector, registry := balsaprom.New(), prometheus.NewRegistry()
	check(registry.Register(collector))
	config, fsm := raft.DefaultConfig(), &raft.MockFSM{}
	config.LocalID, config.LogLevel = "only", "error"
	r, err := hashicorp.NewRaft(config, fsm, hashicorp.Options{
		Dir: "data", Bind: "127.0.0.1:0", Tune: func(c *balsa.Config) { c.Meter = collector.Meter(c.ID) },
	})
	check(err)
	self := raft.Server{ID: config.LocalID, Address: r.LocalAddr()}
	check(r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error())
	<-r.LeaderCh()
	check(r.Apply([]byte("hello"), 0).Error())
	metrics, err := registry.Gather()
	check(err)
	check(r.Shutdown().Error())
	if len(metrics) > 0 {
		fmt.Printf("applied %d, with metrics\n", len(fsm.Logs()))
	}
}
