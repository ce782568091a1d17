package deployers

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// This file has what deployers and runbooks do to a member's files.

// underLoad calls do while clients write to a member.
func (c *cluster) underLoad(m *member, do func()) {
	var writes atomic.Int64
	var isDone atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer isDone.Store(true)
	client := &http.Client{Transport: c.transport, Timeout: proctest.Timeout}
	url := m.settings["advertise-client-urls"] + "/v3/kv/put"
	for i := range 4 {
		body := fmt.Sprintf(`{"key": "bG9hZCB%d", "value": "%s"}`, i, strings.Repeat("AAAA", 8<<10))
		writers.Go(func() {
			for ; !isDone.Load(); time.Sleep(10 * time.Millisecond) {
				if r, err := client.Post(url, "application/json", strings.NewReader(body)); err == nil {
					if r.Body.Close(); r.StatusCode == http.StatusOK {
						writes.Add(1)
					}
				}
			}
		})
	}
	proctest.Await(c.t, "the load", func() bool { return writes.Load() >= 20 })
	do()
}

// copyAsKubeadm reads each path that is not itself a directory. It starts again if a file vanishes, as etcd's do too.
func (c *cluster) copyAsKubeadm(from, to string) {
	c.t.Helper()
	for start := time.Now(); ; time.Sleep(retryPause) {
		check(c.t, os.RemoveAll(to))
		err := filepath.WalkDir(from, func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			target := filepath.Join(to, strings.TrimPrefix(name, from))
			if entry.IsDir() {
				return os.Mkdir(target, 0o700)
			}
			return copyFile(name, target)
		})
		if !errors.Is(err, fs.ErrNotExist) || time.Since(start) > 30*time.Second {
			check(c.t, err)
			return
		}
	}
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// chownAsK0s follows links, and ends at the first error.
func (m *member) chownAsK0s() {
	m.c.t.Helper()
	check(m.c.t, filepath.WalkDir(m.dir, func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chown(name, os.Getuid(), os.Getgid()))
	}))
}

// copiers are scripts that copy the directory m0 to copy.
var copiers = map[string]string{
	"cp":  "cp -rL m0 copy",
	"scp": "scp -rq m0 copy",
	"zip": "zip -rq all.zip m0; python3 -m zipfile -e all.zip .unpacked; mv .unpacked/m0 copy",
	"tar": `tar -cf all.tar -C m0 . || [ $? = 1 ] # a file has changed while it was read
		python3 -c 'import tarfile; tarfile.open("all.tar").extractall("copy", filter="data")'`,
	"copytree":   `python3 -c 'import shutil; shutil.copytree("m0", "copy")'`,
	"files only": "cp -r m0 copy; find copy -type d -empty -delete",
	"read and chown": `grep -R absent-text m0 || [ $? = 1 ]; find m0 -exec chown "$(id -u)" {} +
		cp -a m0 copy`,
}

// copyWith runs one of the copiers. It repeats one that has missed a file of a running member.
func (c *cluster) copyWith(script string, isRunning bool) {
	c.t.Helper()
	sh := c.tool("sh").with("PATH="+os.Getenv("PATH"), "HOME="+os.Getenv("HOME"))
	mayRetry := func(stderr string) bool { return isRunning && strings.Contains(stderr, "No such file") }
	sh.repeat(mayRetry, []string{"-ec", "rm -rf copy all.* .unpacked\n" + script})
}

// TestCopiers copies a member under load, a stopped one, and a restore. The last two must start.
func TestCopiers(t *testing.T) {
	for _, system := range []string{"etcd", "balsa"} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, system == "balsa")
			c.configure(asFlags)
			m := c.bootstrap(1)
			replaceByCopies := func() {
				for _, script := range copiers {
					c.copyWith(script, false)
					m.wipe()
					check(t, os.Rename(c.path("copy"), m.dir))
				}
				m.start()
				c.verify()
			}
			snapshot := c.backUp(c.etcdctl(m))
			m.stop()
			m.wipe()
			m.restore(c.etcdutl(), snapshot, "--data-dir", m.dir)
			replaceByCopies()
			m.stop()
			replaceByCopies()
			c.underLoad(m, func() {
				for _, script := range copiers {
					c.copyWith(script, true)
				}
			})
			c.verify()
		})
	}
}

// TestEtcdByMistake: etcd fails on a member and on a restore, and Balsa starts afterwards.
func TestEtcdByMistake(t *testing.T) {
	t.Parallel()
	c := newCluster(t, true)
	c.configure(asFlags)
	m := c.bootstrap(1)
	startBoth := func() {
		c.tool("find").run(m.dir, "-type", "d", "-empty", "-delete")
		m.binary = original(t, "etcd")
		for range 2 { // a service manager restarts it
			m.start()
			proctest.Await(t, "etcd to exit", m.Exited)
			c.require(!strings.Contains(m.Log.String(), proctest.Ready), "etcd has served")
		}
		m.binary = c.path("etcd")
		m.start()
		c.verify()
		c.require(!m.has("member/snap/db"), "a job could copy etcd's empty db as a backup")
		m.stop()
	}
	snapshot := c.backUp(c.etcdctl(m))
	m.stop()
	m.wipe()
	m.restore(c.etcdutl(), snapshot, "--data-dir", m.dir)
	startBoth()
	startBoth()

	m.settings.set("placeholder-db=true")
	m.start()
	c.verify()
	m.stop()
	c.require(m.has("member/snap/db"), "the setting has no effect on an existing directory")
	delete(m.settings, "placeholder-db") // etcd would fail on the flag
	startBoth()
}
