package e2e

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
)

// lastWord is an application's state machine.
type lastWord struct{ word string }

func (l *lastWord) Apply(batch iter.Seq[balsa.Entry[string, int]]) error {
	for e := range batch {
		l.word = e.Command
	}
	return nil
}

func (l *lastWord) Snapshot() (func(io.Writer) error, error) {
	word := l.word
	return func(w io.Writer) error { _, err := io.WriteString(w, word); return err }, nil
}

func (l *lastWord) Restore(r io.Reader) error {
	word, err := io.ReadAll(r)
	l.word = string(word)
	return err
}

// writeApplicationData creates a data directory, an archive and a backup file in root.
func writeApplicationData(t *testing.T, root, kind string) {
	self := []balsa.Member{{ID: 1, Address: loopback.Address(t)}}
	config := balsa.Config{
		Dir: filepath.Join(root, "data"), ID: 1, Members: self, Logger: slog.New(slog.DiscardHandler),
		Archive: &balsa.Archive{Store: balsa.DirStore(filepath.Join(root, "archive"))}, UnsafeBootstrap: true,
	}
	var n *balsa.Node[string, int]
	var err error
	if kind == "host" {
		h, errHost := balsa.OpenHost(t.Context(), config)
		noError(t, errHost)
		defer h.Close()
		n, err = balsa.StartGroup(t.Context(), h, balsa.GroupConfig{ID: 42, Members: self}, &lastWord{})
	} else {
		n, err = balsa.Open(t.Context(), config, &lastWord{})
	}
	noError(t, err)
	defer n.Close()
	_, err = n.Propose(t.Context(), "word")
	noError(t, errors.Join(err, n.ArchiveNow(t.Context())))
	if kind == "snapshot" {
		_, err = n.Compact(t.Context())
		noError(t, err)
	}
	file, err := os.Create(filepath.Join(root, "backup"))
	noError(t, err)
	_, err = n.Backup(t.Context(), file, balsa.Linearizable)
	noError(t, errors.Join(err, file.Close()))
}

// TestApplicationsData: each command says whose data it is. It calls nothing corrupt that is intact, or the reverse.
func TestApplicationsData(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"log", "snapshot", "host"} {
		t.Run(kind, func(t *testing.T) { testApplicationsData(t, kind) })
	}
}

func testApplicationsData(t *testing.T, kind string) {
	root := t.TempDir()
	writeApplicationData(t, root, kind)
	file, archive := filepath.Join(root, "backup"), filepath.Join(root, "archive")
	s, target := &stopped{dir: filepath.Join(root, "data")}, filepath.Join(root, "new")
	verifying := [][]string{
		{"snapshot", "status", file}, {"snapshot", "status", s.dir}, {"data", "check", s.dir},
		{"backup", "verify", archive}, {"backup", "verify", archive, "-w", "json"},
	}
	rejecting := [][]string{
		{"snapshot", "restore", file, "--data-dir", target}, {"snapshot", "restore", s.dir, "--data-dir", target},
		{"backup", "restore", archive, "--data-dir", target}, {"backup", "verify", archive, "--index", "3"},
		{"server", "--data-dir", s.dir, "--listen-peer-urls", "http://" + loopback.Address(t),
			"--listen-client-urls", "http://" + loopback.Address(t)},
	}
	before, misjudged := s.files(t), regexp.MustCompile(`truncated|EOF|another copy|newer member`)
	// The application's operator has its admin handler in the environment.
	handler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(adminapi.Header, "1")
	}))
	defer handler.Close()
	expect := func(args []string, succeeds bool) {
		got := tryWith(t, []string{"BALSA_ENDPOINTS=" + handler.URL + "/balsa"}, "", args...)
		text := got.out + got.err
		if (got.code == cli.ExitOK) != succeeds || !strings.Contains(text, "application") ||
			misjudged.MatchString(text) {
			t.Errorf("%v: %+v", args, got)
		}
		s.expectFiles(t, before, args)
	}
	for _, args := range append(verifying, []string{"backup", "list", archive}) {
		expect(args, true)
	}
	for _, args := range rejecting {
		expect(args, false)
	}
	if _, err := os.Stat(target); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a rejected restore has left its directory: %v", err)
	}

	noError(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		isPart := strings.Contains(filepath.ToSlash(strings.TrimPrefix(name, archive)), "/data/")
		isChosen := name == file || name == filepath.Join(s.dir, "epoch") || strings.HasPrefix(name, archive) && isPart
		if err != nil || entry.IsDir() || !isChosen {
			return err
		}
		content, err := os.ReadFile(name)
		noError(t, err)
		content[len(content)-1]++
		return os.WriteFile(name, content, 0o600)
	}))
	for _, args := range verifying {
		if got := try(t, "", args...); got.code == cli.ExitOK {
			t.Errorf("%v accepts corrupt data: %+v", args, got)
		}
	}
}
