package starter

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// preflight checks the ports and the data directory before the membership is changed.
func (s *starter) preflight() error {
	s.waiter.ClosePeers()
	if err := s.ports.Bind(); err != nil {
		return err
	}
	return probeDir(s.Dir)
}

// probeDir fails if the directory is not writable. It leaves the directory as it was, present or not.
func probeDir(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		defer osfile.Remove(dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	probe := filepath.Join(dir, datadir.ProbeName)
	const text = "Balsa looks whether it may write here"
	found, err := bounded.ReadFile(probe, len(text))
	isFree := errors.Is(err, fs.ErrNotExist) || err == nil && strings.HasPrefix(text, string(found))
	if !isFree { // the operator's file would be deleted
		probe += ".balsa.tmp"
	}
	if err := os.WriteFile(probe, []byte(text), 0o600); err != nil {
		return err
	}
	return osfile.Remove(probe)
}
