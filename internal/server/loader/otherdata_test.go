package loader

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

// putMembers creates members in a new working directory, each an hour after the one before. A name with a leading + is
// a restore that has never run. Names of the same length are copies of one member.
func putMembers(t *testing.T, names string) {
	t.Chdir(t.TempDir())
	for i, name := range strings.Fields(names) {
		name, isRestore := strings.CutPrefix(name, "+")
		fsys, dir, at := nosyncfs.OS(), datadir.Nested(name), time.Unix(int64(i+1)*3600, 0)
		err := fsys.MkdirAll(dir)
		_, errOpen := datadir.Open(fsys, dir, datadir.Identity{ClusterID: 1, Member: 1, Incarnation: uint64(len(name))})
		err = errors.Join(err, errOpen, datadir.Origin{Kind: datadir.FromBackup}.Write(fsys, dir, 1))
		if !isRestore {
			_, errEpoch := datadir.NextEpoch(fsys, dir, 1)
			err = errors.Join(err, errEpoch, os.Chtimes(datadir.EpochPath(dir), at, at))
		}
		if err := errors.Join(err, os.Chtimes(dir, at, at)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhichDirectoryStarts(t *testing.T) {
	const unit, ssd = "--fallback-data-dir lib", "data-dir: ssd"
	for _, c := range []struct{ members, args, env, file, want string }{
		{"", "--data-dir new", "ETCD_DATA_DIR=other", ssd, "new is empty"},
		{"new/before-test default.balsa +other", "--data-dir new", "", "", "new is empty"},
		{"new/backup", "--data-dir new", "", "", "new/backup has a member's data"},
		{"+default.etcd", "--data-dir new --name n1", "", "", "default.etcd has a restored snapshot"},
		{"new ssd +default.etcd", "--data-dir new", "", ssd, "new is usable"},
		{"ssd", "--data-dir new --join a:1 --initial-advertise-peer-urls http://b:1", "ETCD_DATA_DIR=ssd", "",
			"new is empty"},
		{"ssd", "--data-dir new", "", ssd, "names ssd, which has a member's data"},
		{"ssd", "--data-dir new", "BALSA_DATA_DIR=ssd", "", "BALSA_DATA_DIR names ssd"},
		{"ssd", "", "BALSA_DATA_DIR=new ETCD_DATA_DIR=ssd", "", "ETCD_DATA_DIR names ssd"},
		{"+new/restored", "--data-dir new", "", "", "new/restored has a restored snapshot"},
		{"+n1.balsa", "--data-dir new --name n1", "", "", "n1.balsa has a restored snapshot"},
		{"+default.balsa", "--name n1", "", "", "default.balsa has a restored snapshot"},

		{"", unit, "", "name: n1", "lib is empty"},
		{"lib", unit, "", "name: n1", "lib is usable []"},
		{"lib", unit, "ETCD_DATA_DIR=lib", ssd, "lib is usable []"},
		{"", unit, "", ssd, "ssd is empty"},
		{"ssd", unit, "", ssd, "ssd is usable []"},
		{"lib", unit, "", ssd, "the member is in lib"},
		{"ssd lib", unit, "", ssd, "the member is in lib"},
		{"real lib", unit, "", "data-dir: real", "lib has a member's data too"},
		{"lib ssd", unit, "", ssd, "lib has a member's data too"},
		{"lib +ssd", unit, "", ssd, "lib has a member's data too"},
		{"ssd +lib", unit, "", ssd, "lib has a member's data too"},
		{"lib", unit + " --data-dir new", "", "", "names lib, which has a member's data"},
	} {
		putMembers(t, c.members)
		s, _, err := read(t, strings.Fields(c.args), strings.Fields(c.env), c.file)
		got := fmt.Sprint(err)
		if err == nil {
			state, _ := s.Place.InspectFor(&s.Settings)
			got = fmt.Sprintf("%s is %s %s %v", s.Dir, state.Kind, s.concerns, state.Condition())
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// deniedFS cannot look at or below one path.
type deniedFS struct {
	vfs.FS
	path string
	err  error
}

func (d deniedFS) check(name string) error {
	if name == d.path || strings.HasPrefix(name, d.path+"/") {
		return &fs.PathError{Op: "open", Path: name, Err: d.err}
	}
	return nil
}

func (d deniedFS) List(dir string) ([]string, error) {
	if err := d.check(filepath.ToSlash(dir)); err != nil {
		return nil, err
	}
	return d.FS.List(dir)
}

func (d deniedFS) Open(name string) (vfs.File, error) {
	if err := d.check(filepath.ToSlash(name)); err != nil {
		return nil, err
	}
	return d.FS.Open(name)
}

func TestUnreadablePlaceStopsBootstrap(t *testing.T) {
	for _, c := range []struct {
		members, env, hidden string
		stops                bool
	}{
		{"+n1.etcd", "", "n1.etcd", true},
		{"+n1.etcd", "", "n1.etcd/member", true},
		{"+n1.etcd", "", "n1.etcd/member/origin", true},
		{"+default.balsa", "", "default.balsa", true},
		{"+new/restored", "", "new/restored", true},
		{"ssd", "ETCD_DATA_DIR=ssd", "ssd", true},
		{"ssd", "BALSA_DATA_DIR=ssd", "ssd/member", true},
		{"", "BALSA_WAL_DIR=wal", "wal", true},
		{"new/lost+found", "", "new/lost+found", false},
		{"+other", "", "other", false},
	} {
		for _, cause := range []error{fs.ErrPermission, syscall.EIO} {
			putMembers(t, c.members)
			s, _, err := read(t, strings.Fields("--name n1 --data-dir new --wal-dir own"), strings.Fields(c.env), "")
			if err != nil {
				t.Fatal(err)
			}
			found, _ := s.Place.FindOtherData(deniedFS{vfs.OS(), c.hidden, cause}, &s.Settings)
			if (found != "") != c.stops {
				t.Errorf("%+v with %v: got %q", c, cause, found)
			}
		}
	}
}

func TestContainerWithAnotherUser(t *testing.T) {
	putMembers(t, "")
	s, _, err := read(t, nil, []string{"ETCD_DATA_DIR=" + memberdir.PackageDataDir, "BALSA_DATA_DIR=new"}, "")
	if err != nil {
		t.Fatal(err)
	}
	denied := deniedFS{vfs.OS(), memberdir.PackageDataDir, fs.ErrPermission}
	if found, _ := s.Place.FindOtherData(denied, &s.Settings); found != "" {
		t.Error(found)
	}
}

func TestEmptySettingStopsBootstrap(t *testing.T) {
	const (
		nothing, noValue, starts = "sets nothing", "has no value", "<nil>"
		join                     = " --join a:1 --initial-advertise-peer-urls http://b:1"

		bitnami = "ETCD_DATA_DIR=new ETCD_NAME= ETCD_INITIAL_CLUSTER= ETCD_INITIAL_CLUSTER_STATE= " +
			"ETCD_INITIAL_CLUSTER_TOKEN= ETCD_INITIAL_ADVERTISE_PEER_URLS= ETCD_LISTEN_PEER_URLS="
	)
	for _, c := range []struct{ members, args, env, file, want string }{
		{"", "", "", " \n", nothing},
		{"", "--data-dir new", "", "# data-dir: ssd\n", nothing},
		{"", "", "", "\ufeff", nothing},
		{"", "", "", "---\n", nothing},
		{"", "", "", "{}", nothing},
		{"", "", "", "name: n1\ndata-dir:", "line 2: data-dir " + noValue},
		{"", "", "", "name: n1\ndata-dir: null", noValue},
		{"", "", "", `{"name": "n1", "data-dir": ""}`, noValue},
		{"", "--fallback-data-dir lib", "", "name: n1\ndata-dir:", noValue},
		{"", "--data-dir=", "", "", "--data-dir " + noValue},
		{"", "", "ETCD_DATA_DIR=", "", "ETCD_DATA_DIR " + noValue},
		{"", "", "ETCD_NAME=", "", noValue},
		{"", "", "ETCD_CONFIG_FILE=", "", noValue},
		{"", "--name n1", "ETCD_CONFIG_FILE=", "", noValue},
		{"", "", "", "data-dir: new\njoin:", noValue},
		{"", "", "", "log-level:", nothing},
		{"", "--data-dir new --initial-cluster=", "", "", noValue},
		{"", "--data-dir new", "BALSA_JOIN=", "", noValue},
		{"", "--data-dir new", "BALSA_INITIAL_CLUSTER=", "", noValue},
		{"", "--data-dir new", "ETCD_INITIAL_CLUSTER= ETCD_INITIAL_CLUSTER_TOKEN=prod", "", noValue},
		{"", "--data-dir new --initial-cluster-state new", "ETCD_INITIAL_CLUSTER=", "", noValue},
		{"", "", "", "name: n1\ndata-dir:\ninitial-cluster:", noValue},
		{"", "", "", "name:\ndata-dir:\ninitial-cluster:\nlog-level: info", noValue},
		{"", "", "", "name: default\ndata-dir:", noValue},
		{"", "", "", "data-dir:\ninitial-cluster:\nlog-level: info", noValue},

		{"", "", "", "name: 'default'\ndata-dir:\nwal-dir:\ninitial-cluster:", starts}, // etcd's sample file
		{"", "", bitnami, "", starts},
		{"", "", bitnami, "initial-cluster:\ninitial-cluster-token: etcd-cluster\ninitial-cluster-state: new", starts},
		{"", "", "", "", starts},
		{"default.balsa", "", "", "{}", starts},
		{"default.balsa", "--data-dir= --initial-cluster=", "", "", starts},
		{"", "--data-dir=" + join, "", "", starts},
		{"", "--fallback-data-dir lib", "ETCD_NAME=", "", starts},
		{"", "--name n1", "ETCD_NAME= ETCD_CONFIG_FILE=", "log-level: info", starts},
		{"", "--data-dir new", "ETCD_NAME= ETCD_CONFIG_FILE=", "name: n1\ndata-dir:", starts},
		{"", "", "ETCD_DATA_DIR=", "data-dir: new\nwal-dir:", starts},
		{"", "--data-dir new --wal-dir= --join= --initial-cluster default=http://localhost:2380", "", "", starts},
	} {
		putMembers(t, c.members)
		s, _, err := read(t, strings.Fields(c.args), strings.Fields(c.env), c.file)
		if err == nil {
			state, _ := s.Place.InspectFor(&s.Settings)
			err = state.Condition()
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestPackageFileWithoutDataDir(t *testing.T) {
	putMembers(t, "var/lib/balsa")
	const file = "." + memberdir.PackageFile
	if err := errors.Join(os.MkdirAll("etc/balsa", 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	s, _, err := read(t, []string{"--config-file", file}, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	if state, _ := s.Place.InspectFor(&s.Settings); s.Place.CheckServiceDir() == nil || state.Condition() == nil {
		t.Errorf("a restore or a server may use %s", s.Dir)
	}
}
