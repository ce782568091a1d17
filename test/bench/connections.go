package main

import (
	"context"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// connectionClients is the number of requests in flight, whatever the number of connections.
const connectionClients = 1000

// steadyRate is a load, in puts per second, that the server can sustain with any number of connections. At full speed,
// the cost of a put depends on how many others share its sync and system calls. At a fixed rate, the figures isolate
// the cost of the connections.
const steadyRate = 2000

// connectionSeries is a system of the part "connections".
type connectionSeries struct {
	name string
	cluster.Spec
	rate float64
}

func (c connectionSeries) String() string { return c.name }

func (s *scale) runConnections(ctx context.Context) error {
	server, err := s.balsaServer(ctx, "")
	if err != nil {
		return err
	}
	floor, err := cluster.Floor(0)
	if err != nil {
		return err
	}
	three := cluster.Spec{Server: server, Members: serverMembers}
	all := []connectionSeries{
		{floor.Name, cluster.Spec{Server: floor, Members: 1}, 0},
		{"Balsa", three, 0},
		{fmt.Sprintf("Balsa at %s per second", report.Number(steadyRate)), three, steadyRate},
	}
	return inRounds(s.runner, all, func(series connectionSeries, _ int) error {
		return s.withCluster(ctx, series.Spec, func(c *cluster.Cluster) error {
			for _, n := range connectionCounts {
				if err := s.measureConnections(ctx, series, c.Members, n); err != nil {
					return fmt.Errorf("%d connections: %w", n, err)
				}
			}
			return nil
		})
	})
}

func (s *scale) measureConnections(ctx context.Context, series connectionSeries, at cluster.Members, n int) error {
	client, err := at.Dial(n, "")
	if err != nil {
		return err
	}
	defer client.Close()
	// The CPU for connecting must not count.
	if err := load.ForEach(n, 64, func(i int) error { return client.Ready(ctx, i) }); err != nil {
		return err
	}
	puts := load.Load{Op: client.PutAny(10_000, valueBytes), Clients: connectionClients, Rate: series.rate}
	result, err := measureCPU(ctx, at, puts, s.warmUp, s.length)
	if err != nil {
		return err
	}
	s.results.AddAll(report.At("1,000 clients put", n, "connections"), series.name, report.FiguresOf(result))
	return nil
}

// measureCPU warms up, and measures a load with the CPU time of the members. It fails if a measured call does.
func measureCPU(ctx context.Context, members cluster.Members, l load.Load, warmUp, length time.Duration) (
	load.Result, error) {
	l.Length = warmUp
	l.Run(ctx)
	cpu := members.CPU()
	result, err := l.For(ctx, length)
	result.CPUusPerOp = result.PerOp(load.Micros(members.CPU() - cpu))
	return result, err
}
