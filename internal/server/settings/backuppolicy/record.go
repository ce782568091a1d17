package backuppolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// Record is the body of datadir.BackupPolicyFile, as JSON.
type Record struct {
	Policy Policy `json:"policy"`
	Owner  Owner  `json:"history"`
	Place  Place  `json:"place"`
	// HasMarkers is false in a record of 0.8.0, which does not write datadir.Facts.BackedUp.
	HasMarkers bool `json:"markers,omitzero"`
}

// Owner tells a member from one that was restored or forced from it. The cluster ID alone may be the same.
type Owner struct {
	Cluster     uint64 `json:"cluster,string"`
	Incarnation uint64 `json:"incarnation,string"`
	Forced      int    `json:"forced"` // the number of previous cluster IDs
}

// Place tells a member from a copy of its data directory.
type Place struct {
	PeerAddress string `json:"peerAddress"`
	Dir         string `json:"dir"`
	Inode       uint64 `json:"inode,string"` // two containers may have the same path and address
}

func ownerOf(fsys vfs.FS, dir string) (Owner, error) {
	m, err := datadir.ReadManifest(fsys, dir)
	return Owner{m.ClusterID, m.Incarnation, len(m.PreviousIDs)}, err
}

// Write durably replaces the record in a member's directory.
func Write(fsys vfs.FS, dir string, p Policy, place Place) error {
	owner, err := ownerOf(fsys, dir)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(Record{p, owner, place, true}) // no field can fail
	if len(body) > datadir.BackupPolicyFile.BodyBytes {
		return errors.New("the backup settings are too long: use fewer recipients")
	}
	return datadir.BackupPolicyFile.Write(fsys, dir, body)
}

// Read returns the record in a member's directory, or zero. isOwn is false if it is from before a restore or
// --force-new-cluster.
func Read(fsys vfs.FS, dir string) (r Record, isOwn bool, _ error) {
	body, err := datadir.BackupPolicyFile.Read(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return Record{}, false, nil
	}
	if err == nil {
		r, err = decode(body)
	}
	if err != nil {
		return Record{}, false, err
	}
	owner, err := ownerOf(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return r, false, nil
	}
	return r, owner == r.Owner, err
}

func decode(body []byte) (r Record, _ error) {
	if err := json.Unmarshal(body, &r); err != nil || !r.Policy.IsValid() {
		return Record{}, fmt.Errorf("%s is invalid", datadir.BackupPolicyFile.Name)
	}
	return r, nil
}

// Resume returns the policy of a member that starts at a place. dropped is the archive that the directory had, if the
// member now has none because it may be a copy.
func (r Record) Resume(isOwn bool, here Place, f Flags) (_ Policy, dropped string, _ error) {
	p := r.Policy
	//mutant:true copy-inherits-the-archive
	if f.URL != "" || !IsOn(p.URL) || isOwn && r.Place == here {
		return p.WithFlags(f), "", nil
	}
	if isOwn && p.URL.Source != FromPeer {
		return p, "", condition.Invalidf("--backup-url is not set, but this data directory was backed up to %s, and "+
			"has since been copied, moved or given another peer URL. To continue those backups, set --backup-url to "+
			"that archive. If this is a copy for a test, set --backup-url %s", p.URL.Value, None)
	}
	// The other settings stay: they delete and disclose less than their defaults might.
	dropped, p.URL = p.URL.Value, Setting[string]{Clock: p.URL.Clock}
	return p.WithFlags(f), dropped, nil
}
