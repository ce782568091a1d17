package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
)

type DataDirInfo struct {
	Dir            string
	Cluster        uint64
	Former         []uint64
	Member         NodeID
	Members        []Member
	LastTerm       Term
	LastIndex      Index
	SnapshotTerm   Term
	SnapshotIndex  Index
	StateElsewhere bool
	Written        time.Time
	Groups         map[GroupID]DataDirInfo
}

func InspectDataDir(config Config) (DataDirInfo, error) {
	data, err := host.ReadDataDir(config.withDefaults().FS, config.Dir)
	if err != nil {
		return DataDirInfo{}, noDataDir(config.Dir, err)
	}
	return config.dirInfo(data)
}

// noDataDir wraps fs.ErrNotExist, which means that dir has no identity file, with an explanation.
func noDataDir(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errorf("balsa: %s is not the data directory of a member: %w", dir, err)
	}
	return err
}

// dirInfo converts the host's description of a data directory. Call it before withDefaults, which sets c.FS.
func (c Config) dirInfo(data host.DataDir) (DataDirInfo, error) {
	f := DataDirInfo{Dir: c.Dir, Cluster: data.ClusterID, Former: data.PreviousIDs, Member: data.Member}
	fsys := c.withDefaults().FS
	dir, err := datadir.Find(fsys, c.Dir)
	if err != nil {
		return f, err
	}
	if c.FS == nil {
		f.Written = lastWritten(dir)
	}
	var stored []raft.GroupID
	for _, g := range data.Groups {
		if g.ID != process.SoleGroup || g.Log.Last > 0 {
			stored = append(stored, g.ID)
		}
	}
	kinds, err := process.KindsOf(fsys, dir, stored)
	own := raft.GroupID(process.SoleGroup)
	// If the directory has both kinds, treat it as a Host's if it has a group, or it could be mistaken for an empty
	// one.
	isGroup := func(id raft.GroupID) bool { return id != process.SoleGroup && id != process.HostsGroup }
	if slices.Equal(kinds, []string{datadir.HostName}) || slices.ContainsFunc(stored, isGroup) {
		own, f.Groups = process.HostsGroup, map[GroupID]DataDirInfo{}
	}
	for _, g := range data.Groups {
		if g.ID == own {
			f.describe(g)
		}
	}
	if f.Groups != nil {
		f.addGroups(data.Groups)
	}
	return f, err
}

// describe sets the log and snapshot fields from one group.
func (f *DataDirInfo) describe(g host.GroupData) {
	f.Members = membersOf(g.Configuration.Configuration)
	f.LastTerm, f.LastIndex = g.LastTerm(), g.Log.Last
	f.SnapshotTerm, f.SnapshotIndex = g.Snapshot.Term, g.Snapshot.Index
	f.StateElsewhere = g.Snapshot.Small
}

// addGroups fills in Groups for a Host's directory. Each member gets the address, name and data of its host.
func (f *DataDirInfo) addGroups(groups []host.GroupData) {
	hosts := map[NodeID]Member{}
	for _, m := range f.Members {
		hosts[m.ID] = m
	}
	for _, g := range groups {
		// After a mistaken StartGroup, 0.2.0 leaves that group's vote next to the group that now has the ID.
		if g.ID == process.HostsGroup || g.ID == process.SoleGroup || g.Log.Last < f.Groups[idOf(g.ID)].LastIndex {
			continue
		}
		group := DataDirInfo{Dir: f.Dir, Cluster: uint64(g.ID), Member: f.Member, Written: f.Written}
		group.describe(g)
		for i := range group.Members {
			m := &group.Members[i]
			m.Address, m.Name, m.Data = hosts[m.ID].Address, hosts[m.ID].Name, hosts[m.ID].Data
		}
		f.Groups[idOf(g.ID)] = group
	}
}

// lastWritten returns the latest modification time of the WAL segments.
func lastWritten(dir string) (newest time.Time) {
	files, _ := fs.Glob(os.DirFS(dir), datadir.Segments) // dir is not a pattern
	for _, name := range files {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
	}
	return newest
}

func LoadDataDir[C, R any](config Config, user StateMachine[C, R]) (DataDirInfo, error) {
	m := newMachine(user)
	data, err := host.LoadDataDir(config.withDefaults().FS, config.Dir, process.SoleGroup, m, config.Progress)
	if err != nil {
		return DataDirInfo{}, noDataDir(config.Dir, err)
	}
	f, err := config.dirInfo(data)
	if err == nil && f.Groups != nil {
		return DataDirInfo{}, fmt.Errorf("balsa: %s is the data directory of a host with many groups: "+
			"open it with OpenHost, and read a group by StartGroup or Node.Backup", config.Dir)
	}
	return f, err
}
