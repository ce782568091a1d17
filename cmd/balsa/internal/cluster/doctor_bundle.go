package cluster

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

const historyMethod = "/balsa.History/Get"

// bundle holds the files of a bug report, by name.
type bundle struct {
	mu      sync.Mutex
	files   map[string][]byte
	missing []string // what could not be fetched, and why
}

func (b *bundle) add(name string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files[name] = data
}

func (b *bundle) addJSON(name string, v any) {
	data, err := json.MarshalIndent(v, "", "  ")
	if b.note(name, err) {
		b.add(name, append(data, '\n'))
	}
}

// note records an error, and reports whether there was none.
func (b *bundle) note(what string, err error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.missing = append(b.missing, escape.Line(fmt.Sprintf("%s: %v", what, err)))
	}
	return err == nil
}

func (d *doctor) writeBundle(ctx context.Context, e *examination) error {
	survey := e.survey.WithoutPrefixes() // a bundle has no keys
	result := diagnosis.Diagnose(survey, d.options)
	b := &bundle{files: map[string][]byte{}}
	var text bytes.Buffer
	printDiagnosis(&client.Printer{W: &text}, result)
	b.add("diagnosis.txt", text.Bytes())
	b.addJSON("diagnosis.json", result)
	b.addJSON("survey.json", survey)
	if survey.Application {
		b.note("logs, metrics and goroutines", errors.New("an application does not serve them"))
	} else {
		b.fetch(ctx, &d.client, e)
	}
	about := fmt.Sprintf("balsa doctor %s (%s/%s), %s\n", d.Version, runtime.GOOS, runtime.GOARCH,
		result.Time.UTC().Format(time.RFC3339))
	slices.Sort(b.missing)
	for _, line := range b.missing {
		about += "Not included: " + line + "\n"
		fmt.Fprintln(d.Stderr, "Not in the bundle:", line)
	}
	b.add("about.txt", []byte(about))
	if d.bundle == "-" {
		return b.encode(d.Stdout, result.Time)
	}
	if err := b.write(d.bundle, result.Time); err != nil {
		return err
	}
	fmt.Fprintf(d.Stderr, "Wrote %s. It has the names and addresses of members and clients, but no keys, values or "+
		"secrets.\n", d.bundle)
	return nil
}

// fetch adds each member's metrics, goroutines and log, and the history of the cluster.
func (b *bundle) fetch(ctx context.Context, c *client.Client, e *examination) {
	var wait sync.WaitGroup
	responding := *c
	responding.Endpoints = nil
	for i, m := range e.rows(e.isDistinct) {
		if m.Status == nil {
			b.note(m.title(), errors.New(m.Error))
			continue
		}
		responding.Endpoints = append(responding.Endpoints, m.at.address)
		wait.Go(func() {
			one := m.at.client(c)
			var debug diagnosis.Debug
			if b.note("log, metrics and goroutines of "+m.title(), callJSON(ctx, one, diagnosis.MethodDebug, &debug)) {
				dir := fmt.Sprintf("member-%d-%s/", i+1, m.id()) // a member name could escape the directory
				b.add(dir+"log.txt", []byte(debug.Log))
				b.add(dir+"metrics.txt", []byte(debug.Metrics))
				b.add(dir+"goroutines.txt", []byte(debug.Goroutines))
			}
		})
	}
	var history json.RawMessage
	if b.note("history", callJSON(ctx, &responding, historyMethod, &history)) {
		b.add("history.json", history)
	}
	wait.Wait()
}

// isDistinct reports whether a given endpoint is not just another address of a member that responded.
func (e *examination) isDistinct(other *memberStatus) bool {
	return !slices.ContainsFunc(e.members, func(m *memberStatus) bool {
		return m.survey != nil && other.survey != nil &&
			m.survey.Observations[0].Report.Started.Equal(other.survey.Observations[0].Report.Started)
	})
}

// write replaces the file atomically. Only its owner can read it.
func (b *bundle) write(name string, at time.Time) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".part*")
	if err != nil {
		return err
	}
	defer osfile.Remove(f.Name())
	if err := errors.Join(b.encode(f, at), f.Close()); err != nil {
		return err
	}
	if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: choose another name", name)
	}
	return osfile.Rename(f.Name(), name)
}

func (b *bundle) encode(w io.Writer, at time.Time) (err error) {
	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, file := range slices.Sorted(maps.Keys(b.files)) {
		data := b.files[file]
		if err == nil {
			err = archive.WriteHeader(&tar.Header{
				Name: "balsa-doctor/" + file, Mode: 0o600, Size: int64(len(data)), ModTime: at,
			})
		}
		if err == nil {
			_, err = archive.Write(data)
		}
	}
	return errors.Join(err, archive.Close(), zipped.Close())
}
