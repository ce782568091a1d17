// Package etcdtest starts an etcd-compatible server inside a Go test. Use it to test code that has an etcd client. This
// package is stable.
//
//	client, err := clientv3.NewFromURL(etcdtest.Start(t))
//
// It is the server that "balsa server" runs, with the same store, as a cluster of one member. To test a state
// machine of your own, see package balsatest.
package etcdtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// startTimeout is generous, so that tests do not fail on an overloaded host.
const startTimeout = time.Minute

// Start starts an empty server and returns its client URL, such as http://127.0.0.1:41873. The server accepts writes
// when Start returns. It serves etcd's gRPC API, the JSON gateway, /health and /metrics. Its data is in a temporary
// directory, and is not synced to disk.
//
// The server stops when the test and its subtests have completed. If the test has failed, the server's log is added to
// its output. Each call starts an independent server on free ports, so tests can run in parallel.
//
// If the server cannot start, Start calls t.Fatal, so it must be called from the test's goroutine.
func Start(t testing.TB) string {
	t.Helper()
	return StartWith(t, nil)
}

// StartWith is Start with settings: see Open.
func StartWith(t testing.TB, settings map[string]string) string {
	t.Helper()
	s, err := Open(settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("etcdtest: server log:\n%s", s.Log())
		}
	})
	return s.URL()
}

// Server is a server that runs until Close. It is safe for concurrent use.
type Server struct {
	service *starter.Service
	log     *logTail
}

// Open is Start for a server that outlives a test, such as one for a whole TestMain. The caller must close it.
//
// settings are flags of "balsa server" by name, such as "max-txn-ops": see docs/reference/settings.md. They may be
// nil. Open rejects "data-dir": to keep the data, use package embed.
func Open(settings map[string]string) (*Server, error) {
	if _, isSet := settings["data-dir"]; isSet {
		return nil, errors.New("etcdtest: the data directory is always temporary: remove the setting data-dir, or " +
			"use package embed")
	}
	s := &Server{log: new(logTail)}
	if err := s.start(settings); err != nil {
		return nil, fmt.Errorf("etcdtest: failed to start the server: %w\n%s", err, s.log)
	}
	return s, nil
}

func (s *Server) start(chosen map[string]string) (err error) {
	flags := map[string]string{
		"listen-client-urls": "http://127.0.0.1:0",
		"bcrypt-cost":        strconv.Itoa(settings.BcryptCostMin), // the default costs each login 50 ms or more of CPU
	}
	maps.Copy(flags, chosen)
	if flags["listen-client-urls"] == "" {
		return errors.New("the setting listen-client-urls is empty: remove it, or set a URL")
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	logger := slog.New(slog.NewTextHandler(s.log, nil))
	s.service, err = starter.StartTemporary(ctx, starter.Embedded{Flags: flags, Logger: logger, Complete: setID})
	if err != nil {
		return err
	}
	select {
	case <-s.service.Ready():
		return nil
	case <-s.service.Done():
		return s.service.Close()
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("it is not ready after %v", startTimeout), s.service.Close())
	}
}

// setID gives every server the same member ID, and so the same cluster ID. Otherwise they would depend on the free peer
// port, and a test's responses would differ between runs.
func setID(s *loader.Server) error {
	if len(s.InitialCluster) == 0 && !s.Joins() {
		id := etcdapi.MemberID([]string{"http://127.0.0.1:0"}, "etcdtest")
		s.InitialCluster = []settings.Member{{ID: id, Name: s.Name, PeerURLs: s.PeerURLs}}
	}
	return nil
}

// URL returns the server's client URL, such as http://127.0.0.1:41873.
func (s *Server) URL() string { return s.service.ClientURLs()[0] }

// Log returns the last lines of the server's log.
func (s *Server) Log() string { return s.log.String() }

// Close stops the server, and deletes its data.
func (s *Server) Close() error {
	err := s.service.Close()
	if err != nil && !errors.Is(err, balsa.ErrRemoved) { // a test may remove the member
		return fmt.Errorf("etcdtest: the server has failed: %w", err)
	}
	return nil
}
