package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/codec"
)

// checkTypes returns an error if encoding would lose part of every command. A member that has data already only logs a
// warning, because its log must stay readable. So does one that joins such members.
func (m *machine[C, R]) checkTypes(c Config) error {
	_, err := host.ReadIdentity(c.FS, c.Dir)
	return m.checkLoss(c.Logger, c.Join == 0 && !c.anyCluster() && errors.Is(err, fs.ErrNotExist))
}

// checkLoss implements checkTypes. strict is set for a new member, which fails instead of logging a warning.
func (m *machine[C, R]) checkLoss(l *slog.Logger, strict bool) error {
	m.strict, m.logger = strict, l
	// A result that JSON cannot encode at all is not lost silently: see ErrResultUnavailable.
	m.resultLoss = codec.TypeLoss[R](m.Results, true)
	return m.reportLoss(l, "commands", codec.TypeLoss[C](m.Commands, false))
}

// checkResults is checkTypes for results, which are encoded only for sessions.
func (m *machine[C, R]) checkResults(l *slog.Logger) error {
	return m.reportLoss(l, "results of sessions", m.resultLoss)
}

func (m *machine[C, R]) reportLoss(l *slog.Logger, what, lost string) error {
	switch {
	case lost == "":
		return nil
	case m.strict:
		return fmt.Errorf("balsa: %s would lose data when they are encoded: %s: %s", what, lost, codec.LossAdvice)
	}
	l.Warn(what+" have a field that cannot be stored", "lost", lost, "advice", codec.LossAdvice)
	return nil
}
