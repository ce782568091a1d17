package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/hashicorp"
	"github.com/balsa-raft/balsa/hashicorp/internal/persist"
)

// checkDirectories rejects unusable targets before the replay, which can take long.
func (c Config) checkDirectories() error {
	others := slices.Sorted(maps.Values(c.From))
	for _, dir := range slices.Sorted(maps.Values(c.To)) {
		if dir == "" || slices.Contains(others, "") {
			return errors.New("a path in Config.From or Config.To is empty: set it")
		}
		for i, other := range others {
			inPlace := i < len(c.From) && filepath.Base(dir) == "balsa" // where hashicorp.Options.Dir expects it
			if contains(other, dir) && !inPlace || contains(dir, other) {
				return fmt.Errorf("%s overlaps %s: in Config.To, use a separate directory, or the subdirectory "+
					`"balsa" of the old one`, dir, other)
			}
		}
		others = append(others, dir)
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !isSystemFile(e.Name()) }) {
			return fmt.Errorf("%s is not empty; use a new directory in Config.To: %w", dir, balsa.ErrDataDirNotEmpty)
		}
	}
	return nil
}

// isSystemFile reports whether the operating system creates an entry with this name by itself. It is a copy of
// datadir.IsSystemFile, because this module may be built with any later release of that internal package.
func isSystemFile(name string) bool {
	names := []string{
		"lost+found", ".ds_store", ".fseventsd", ".spotlight-v100", ".temporaryitems", ".trashes",
		"desktop.ini", "thumbs.db", "$recycle.bin", "system volume information",
	}
	return slices.Contains(names, strings.ToLower(name)) || strings.HasPrefix(name, "._")
}

func contains(dir, path string) bool {
	relative, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(relative)
}

// resolve follows the symbolic links in the part of path that exists.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// targets returns the configuration of each new member.
func (c Config) targets(servers []raft.Server) (targets []balsa.Config, err error) {
	// If To alone chose the members, one import on each server would silently create several clusters.
	if want, got := serverIDs(servers), slices.Sorted(maps.Keys(c.To)); !slices.Equal(want, got) {
		return nil, fmt.Errorf("the new cluster has the servers %q, but Config.To has %q: give each server a "+
			"directory, or set Config.Servers", want, got)
	}
	members := make([]balsa.Member, len(servers))
	for i, s := range servers {
		if err := balsa.CheckAddress(string(s.Address)); err != nil {
			return nil, fmt.Errorf("peers cannot reach server %q; set its address in Config.Servers: %w", s.ID, err)
		}
		members[i] = balsa.Member{
			ID: hashicorp.ID(s.ID), Name: string(s.ID), Address: string(s.Address), Learner: s.Suffrage != raft.Voter,
		}
		targets = append(targets, balsa.Config{Dir: c.To[s.ID], ID: members[i].ID, Members: members})
	}
	return targets, nil
}

// writeTargets writes one snapshot of fsm to all targets.
func writeTargets(ctx context.Context, fsm raft.FSM, targets []balsa.Config, at position) error {
	write, err := persist.Snapshot(fsm, "import")
	if err != nil {
		return err
	}
	if err := restoreAll(targets, at, func(w io.Writer) error { return write(contextWriter{ctx, w}) }); err != nil {
		return fmt.Errorf("%w; delete the directories of Config.To before you retry", err)
	}
	return nil
}

// restoreAll nests the calls of InitDataDir, so that one call of write streams to all directories. A second call
// could write other bytes, and members with different initial bytes reject each other.
func restoreAll(targets []balsa.Config, at position, write func(io.Writer) error) error {
	if len(targets) == 0 {
		return write(io.Discard)
	}
	var inner error
	err := balsa.InitDataDir(targets[0], balsa.InitialState{
		Index: balsa.Index(at.index), Term: balsa.Term(at.term),
		Write: func(first io.Writer) error {
			inner = restoreAll(targets[1:], at, func(rest io.Writer) error {
				return write(io.MultiWriter(first, rest))
			})
			return inner
		},
	})
	return cmp.Or(inner, err)
}

// contextWriter fails once its context has ended.
type contextWriter struct {
	ctx context.Context
	to  io.Writer
}

func (w contextWriter) Write(b []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.to.Write(b)
}
