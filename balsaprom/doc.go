// Package balsaprom exports the metrics of an application's Balsa nodes to Prometheus. This package is stable.
//
//	collector := balsaprom.New()
//	prometheus.MustRegister(collector)
//
//	config.Meter = collector.Meter(config.ID) // for all that is measured in seconds
//	node, err := balsa.Open(ctx, config, machine)
//	...
//	collector.Add(node)
//
// Each series has the label member, which is the member's ID in hexadecimal. What is about another member has its ID in
// the label peer. A process can have nodes of several members, and a member many nodes: their values are added up, so
// that ten thousand groups have as many series as one.
//
// If a process takes part in several clusters, give each of them a collector of its own, and register it with
// prometheus.WrapRegistererWith and a label that tells the clusters apart.
//
// These rules fit most clusters:
//
//	balsa_groups_leaderless > 0                                   for 30 s: no majority, or this member is cut off
//	balsa_groups_stopped > 0                                      the log of the program says why
//	balsa_groups_lagging > 0                                      for 5 min
//	balsa_disk_trouble > 0                                        for 1 min: full, or stuck
//	rate(balsa_proposals_total{outcome!="applied"}[5m]) > 1       callers get errors
//	rate(balsa_leader_changes_total[10m]) * 600 > 3               busy machines, or a bad network
//	increase(balsa_peer_refused_total[10m]) > 0                   strangers, or a wrong certificate
package balsaprom
