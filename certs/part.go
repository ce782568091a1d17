package certs

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// settleTime is how old a changed file must be before it is read. A CA bundle is often written in several steps, each
// of which leaves a file that looks complete.
const settleTime = 100 * time.Millisecond

// part is the reloadable value parsed from one file, or from a certificate and its key. A nil part has no files.
type part[T any] struct {
	what  string
	paths []string
	parse func(files [][]byte) (T, error)

	value  T             // the last valid value
	read   []os.FileInfo // the files' metadata at the last read, valid or not
	logged string        // the last error that was logged
}

// result is the outcome of a reload.
type result int

const (
	unchanged result = iota
	unsettled        // the files are being written: check again soon
	reloaded         // there is a new value
)

func newPart[T any](what string, parse func([][]byte) (T, error), paths ...string) *part[T] {
	if paths[0] == "" {
		return nil
	}
	return &part[T]{what: what, paths: paths, parse: parse}
}

// resolvePaths keeps reloads working after an os.Chdir.
func (p *part[T]) resolvePaths() {
	if p == nil {
		return
	}
	for i, path := range p.paths {
		p.paths[i] = abspath.Of(path)
	}
}

// get returns the value in use.
func (p *part[T]) get() (value T) {
	if p == nil {
		return value
	}
	return p.value
}

// load reads the files unconditionally.
func (p *part[T]) load() error {
	if p == nil {
		return nil
	}
	infos, err := p.stat()
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	return p.readAndParse(infos)
}

// reload reads the files if they have changed. If they are invalid, it keeps the old value and logs the error once.
func (p *part[T]) reload(now time.Time, log *slog.Logger) result {
	if p == nil {
		return unchanged
	}
	infos, err := p.stat()
	if err == nil {
		if p.isUnchanged(infos) {
			return unchanged
		}
		if p.isBeingWritten(infos, now) {
			return unsettled
		}
		if err = p.readAndParse(infos); err == nil {
			p.logged = ""
			log.Info("reloaded "+p.what, "files", p.paths)
			return reloaded
		}
	}
	if text := err.Error(); text != p.logged {
		p.logged = text
		log.Warn("failed to reload changed TLS files; keeping the previous ones", "what", p.what,
			"files", p.paths, "error", err)
	}
	return unchanged
}

func (p *part[T]) stat() (infos []os.FileInfo, err error) {
	for _, path := range p.paths {
		info, err := os.Stat(path) // follows symbolic links, so repointing one counts as a change
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// isUnchanged reports whether the files are unchanged since the last read.
func (p *part[T]) isUnchanged(infos []os.FileInfo) bool {
	for i, info := range infos {
		if i >= len(p.read) || !os.SameFile(info, p.read[i]) || info.Size() != p.read[i].Size() ||
			!info.ModTime().Equal(p.read[i].ModTime()) {
			return false
		}
	}
	return true
}

func (p *part[T]) isBeingWritten(infos []os.FileInfo, now time.Time) bool {
	for _, info := range infos {
		if age := now.Sub(info.ModTime()); age >= 0 && age < settleTime {
			return true
		}
	}
	return false
}

// readAndParse updates the value. infos must predate the read, so that a file that changes meanwhile is read again.
func (p *part[T]) readAndParse(infos []os.FileInfo) error {
	var files [][]byte
	for _, path := range p.paths {
		b, err := bounded.ReadFile(path, bounded.CertificateBytesMax)
		if err != nil {
			return fmt.Errorf("certs: %w", err)
		}
		files = append(files, b)
	}
	p.read = infos
	value, err := p.parse(files)
	if err != nil {
		return fmt.Errorf("certs: %s: %w", strings.Join(p.paths, " and "), err)
	}
	p.value = value
	return nil
}
