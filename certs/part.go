package certs

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"
)

// settleTime is how old a changed file must be before it is read. A list of CAs is often written in several steps, and
// each of them leaves a file that looks whole.
const settleTime = 100 * time.Millisecond

// fileBytesMax is far above any list of revoked certificates. A wrong path may lead to a file without end.
const fileBytesMax = 16 << 20

// part is what one file says, or two that belong together. A nil part has no files.
type part[T any] struct {
	what  string
	paths []string
	parse func(files [][]byte) (T, error)

	value  T             // the last that could be used
	read   []os.FileInfo // the files when they were last read, of use or not
	logged string        // the last error that was logged
}

// result says what has come of a look at the files.
type result int

const (
	unchanged result = iota
	unsettled        // they are being written: look again soon
	taken            // there is a new value
)

func newPart[T any](what string, parse func([][]byte) (T, error), paths ...string) *part[T] {
	if paths[0] == "" {
		return nil
	}
	return &part[T]{what: what, paths: paths, parse: parse}
}

// get returns the value in use.
func (p *part[T]) get() (value T) {
	if p == nil {
		return value
	}
	return p.value
}

// load reads the files, whatever was read before.
func (p *part[T]) load() error {
	if p == nil {
		return nil
	}
	infos, err := p.stat()
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	return p.take(infos)
}

// again reads the files if they have changed. If they are of no use, the value stays, and the log says so once.
func (p *part[T]) again(now time.Time, log *slog.Logger) result {
	if p == nil {
		return unchanged
	}
	infos, err := p.stat()
	if err == nil {
		if p.isRead(infos) {
			return unchanged
		}
		if p.isBeingWritten(infos, now) {
			return unsettled
		}
		if err = p.take(infos); err == nil {
			p.logged = ""
			log.Info("reloaded "+p.what, "files", p.paths)
			return taken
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
		info, err := os.Stat(path) // follows links: a link that leads elsewhere is another file
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// isRead reports whether these files are those that were last read.
func (p *part[T]) isRead(infos []os.FileInfo) bool {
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

// take reads and parses the files. infos is older than what it reads: if a file changes meanwhile, it is read again.
func (p *part[T]) take(infos []os.FileInfo) error {
	var files [][]byte
	for _, path := range p.paths {
		b, err := readFile(path)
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

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if len(b) > fileBytesMax {
		return nil, fmt.Errorf("%s has more than %d bytes: is it the right file?", path, fileBytesMax)
	}
	return b, err
}
