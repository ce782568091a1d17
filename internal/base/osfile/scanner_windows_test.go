package osfile

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// hold opens a file as a scanner does that lets others only read it, and closes it after some time.
func hold(t *testing.T, name string, duration time.Duration) {
	request := openRequest{
		access: syscall.GENERIC_READ, share: syscall.FILE_SHARE_READ, disposition: syscall.OPEN_EXISTING,
	}
	f, err := request.open(name)
	must(t, err)
	time.AfterFunc(duration, func() { f.Close() })
	t.Cleanup(func() { f.Close() })
}

func TestScanner(t *testing.T) {
	operations := map[string]func(at func(string) string) error{
		"open": func(at func(string) string) error {
			f, err := Open(at("dir/held"))
			if err != nil {
				return err
			}
			return f.Close()
		},
		"append": func(at func(string) string) error {
			f, err := OpenFile(at("dir/held"), os.O_WRONLY|os.O_APPEND)
			if err != nil {
				return err
			}
			return f.Close()
		},
		"rename":     func(at func(string) string) error { return Rename(at("dir/held"), at("dir/new")) },
		"replace":    func(at func(string) string) error { return Rename(at("dir/free"), at("dir/held")) },
		"remove":     func(at func(string) string) error { return Remove(at("dir/held")) },
		"remove all": func(at func(string) string) error { return RemoveAll(at("dir")) },
	}
	for name, operation := range operations {
		t.Run(name+" waits", func(t *testing.T) {
			at := tree(t, "dir/held", "dir/free")
			synctest.Test(t, func(t *testing.T) {
				hold(t, at("dir/held"), 300*time.Millisecond)
				must(t, operation(at))
			})
		})
		t.Run(name+" gives up", func(t *testing.T) {
			at := tree(t, "dir/held", "dir/free")
			synctest.Test(t, func(t *testing.T) {
				hold(t, at("dir/held"), time.Hour)
				if err := operation(at); err == nil || !strings.Contains(err.Error(), "virus scanner") {
					t.Errorf("got %v", err)
				}
			})
			wantContent(t, at("dir/held"), "dir/held")
		})
	}
}

// TestRemoveBesideAnIndexer: a handle that reads only attributes blocks no operation, but delays a deletion.
func TestRemoveBesideAnIndexer(t *testing.T) {
	const readAttributes = 0x80 // FILE_READ_ATTRIBUTES
	at := tree(t, "held")
	request := openRequest{access: readAttributes, share: shareAll, disposition: syscall.OPEN_EXISTING}
	held, err := request.open(at("held"))
	must(t, err)
	defer held.Close()
	must(t, Remove(at("held")))
	f, err := Create(at("held"))
	must(t, err)
	must(t, f.Close())
}

func TestReadDirRemovesWhatACrashHasLeft(t *testing.T) {
	at := tree(t, removedPrefix+"A", "kept")
	entries, err := ReadDir(at("."))
	if err != nil || len(entries) != 1 || entries[0].Name() != "kept" {
		t.Errorf("got %v, %v", entries, err)
	}
	if _, err := os.Stat(at(removedPrefix + "A")); err == nil {
		t.Error("the removed file still takes space")
	}
}
