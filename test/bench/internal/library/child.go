package library

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// ChildSpec describes what a child process measures. The process prints points as JSON lines.
type ChildSpec struct {
	Kind           string // see RunChild
	Dir            string
	WarmUp, Length time.Duration

	Section         report.Section
	System          string
	Groups, Callers int
}

func (s ChildSpec) String() string {
	if s.System == "" {
		return s.Kind
	}
	return fmt.Sprintf("%s: %s", s.Section, s.System)
}

// emitFunc reports a round of some figures.
type emitFunc func(at report.Section, name string, all report.Figures)

// RunChild runs the measurement that its argument describes, which is a ChildSpec in JSON.
func RunChild(args []string, stdout io.Writer) error {
	var spec ChildSpec
	if len(args) != 1 {
		return errors.New("one argument is needed")
	}
	if err := json.Unmarshal([]byte(args[0]), &spec); err != nil {
		return err
	}
	encoder := json.NewEncoder(stdout)
	var failed error
	emit := func(at report.Section, name string, all report.Figures) {
		failed = errors.Join(failed, encoder.Encode(report.Point{Section: at, System: name, Figures: all}))
	}
	err := map[string]func() error{
		"idle":       func() error { return idleGroups(spec, emit) },
		"active":     func() error { return activeGroups(spec, startBalsaGroups, emit) },
		"dragonboat": func() error { return activeGroups(spec, startDragonboatGroups, emit) },
	}[spec.Kind]()
	return errors.Join(err, failed)
}
