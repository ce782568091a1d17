// Package embed runs an etcd-compatible Balsa server inside a Go program. Use it in place of etcd's package embed: see
// docs/embed/from-etcd-embed.md. To replicate your own state machine, use package balsa instead. This package is
// stable.
//
//	s, err := embed.Start(ctx, embed.Config{Settings: map[string]string{"data-dir": "data"}})
//	if err != nil {
//		return err
//	}
//	defer s.Close()
//	select {
//	case <-s.Ready():
//	case err := <-s.Err():
//		return err
//	}
//
// It starts as "balsa server" does, so both have the same settings and data directory, and the same store, TLS,
// migration from etcd, repair, replacement and backups.
//
// A server does not exit the process, handle signals, tune the garbage collector, or read ETCD_ and BALSA_ variables.
// Several can run in one process.
package embed
