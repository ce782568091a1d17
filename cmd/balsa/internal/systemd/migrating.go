package systemd

import "github.com/balsa-raft/balsa"

// Migrating keeps systemd informed while etcd's data directory is converted, until Follow or Stopping is called. A
// member that waits for the others reports READY=1, or a rolling restart would never get to them.
func (s *Notifier) Migrating(status func() string) { s.Follow(migrating{status}) }

type migrating struct{ status func() string }

func (migrating) Ready() <-chan struct{} { return nil }
func (migrating) Err() error             { return nil }
func (migrating) Status() balsa.Status   { return balsa.Status{} }
