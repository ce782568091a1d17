package hashicorp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Subdirectories of Options.Dir.
const (
	dataName    = "balsa"
	removedName = "balsa.removed" // the data that the server had when it was last removed
)

// HasExistingState reports whether the server was bootstrapped, imported or added to a cluster. Like NewRaft, it fails
// if it finds only data of hashicorp/raft.
func HasExistingState(o Options) (bool, error) {
	if o.InMemory {
		return false, nil
	}
	dir, err := o.dataDir()
	return err == nil && (hasIdentity(dir) || o.wasRemoved()), err
}

// RecoverCluster is disaster recovery after quorum loss: it makes this stopped server the only member of a new cluster.
// The configuration must list this server alone. Add the others afterwards, with empty directories. The log is kept,
// so the FSM is not used. See balsa.ForceNewCluster.
func RecoverCluster(conf *raft.Config, _ raft.FSM, o Options, configuration raft.Configuration) error {
	c, err := o.config(conf)
	if err != nil {
		return err
	}
	if s := configuration.Servers; len(s) != 1 || s[0].ID != conf.LocalID || s[0].Suffrage != raft.Voter {
		return fmt.Errorf("balsa: RecoverCluster needs a configuration with only the voter %q: recover the most "+
			"up-to-date server alone, then add the others with empty directories", conf.LocalID)
	}
	c.Network = &network{stream: o.Stream}
	// Without the first call, a second recovery of this directory would be ignored.
	if _, err = balsa.ForceNewCluster(context.Background(), c, false); err == nil {
		_, err = balsa.ForceNewCluster(context.Background(), c, true)
	}
	return err
}

// dataDir returns Balsa's data directory. It fails if that is empty although hashicorp/raft has left data.
func (o Options) dataDir() (string, error) {
	if o.Dir == "" {
		return "", errors.New("balsa: Options.Dir is empty: set it, or set Options.InMemory")
	}
	own := filepath.Join(o.Dir, dataName)
	switch {
	case hasIdentity(own) || o.wasRemoved():
		return own, nil
	case hasIdentity(o.Dir) && exists(filepath.Join(o.Dir, "lock")): // an application may have an "identity" too
		return o.Dir, nil
	}
	if found := findHashicorpData(o.Dir); found != "" {
		return "", fmt.Errorf("balsa: %s is hashicorp/raft data that was not imported: import it into %s "+
			"(docs/embed/hashicorp-import.md), or move it away to start this server empty", found, own)
	}
	return own, nil
}

// hasIdentity is also true if the identity is unreadable, so that Open reports the error.
func hasIdentity(dir string) bool {
	_, _, err := balsa.FolderOwner(dir)
	return !errors.Is(err, fs.ErrNotExist)
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func (o Options) wasRemoved() bool { return !o.InMemory && exists(filepath.Join(o.Dir, removedName)) }

// findHashicorpData returns a file of raft-boltdb, raft-wal or a FileSnapshotStore in or beside dir, or "". Of the
// siblings it searches only "raft": others may belong to other servers.
func findHashicorpData(dir string) string {
	parent := filepath.Join(dir, "..")
	for _, in := range [][2]string{{dir, ""}, {dir, "*/"}, {parent, ""}, {parent, "raft/"}} {
		for _, pattern := range []string{
			"raft.db", "logs.dat", "wal-meta.db", "wal/wal-meta.db", "snapshots/*/state.bin",
		} {
			if found, _ := fs.Glob(os.DirFS(in[0]), in[1]+pattern); len(found) > 0 {
				return filepath.Join(in[0], found[0])
			}
		}
	}
	return ""
}

// setAside points c to an empty data directory, which a removed server needs to be added again.
func (o Options) setAside(c *balsa.Config) error {
	if o.InMemory {
		c.FS = memfs.New()
		return nil
	}
	own, removed := filepath.Join(o.Dir, dataName), filepath.Join(o.Dir, removedName)
	err := os.RemoveAll(removed)
	if err == nil && c.Dir == own {
		err = os.Rename(own, removed)
	} else if err == nil {
		err = os.Mkdir(removed, 0o700) // the data stays in Dir, where dataDir ignores it from now on
	}
	c.Dir = own
	return errors.Join(err, vfs.OS().SyncDir(o.Dir))
}
