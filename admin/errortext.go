package admin

import (
	"errors"
	"net/http"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// publicText is for the error of a connection. A member that has failed rejects its peers with its own error, which may
// be the state machine's. The handshake carries only that text.
func publicText(text string) string {
	const stopped = " has stopped: "
	text = strings.TrimPrefix(strings.TrimPrefix(text, "balsa: "), "raft: ")
	if before, _, found := strings.Cut(text, stopped); found {
		return before + stopped + "its log says why"
	}
	return text
}

// stopReason describes the error of a node without its text.
func stopReason(err error) string {
	switch {
	case errors.Is(err, balsa.ErrRemoved):
		return "it was removed from the cluster"
	case errors.Is(err, balsa.ErrDataDirLost):
		return "it has lost its data directory"
	case errors.Is(err, balsa.ErrDiverged):
		return "its state has diverged from the majority's"
	case errors.Is(err, balsa.ErrCorrupt):
		return "its data is corrupt"
	case oserr.IsDiskFull(err):
		return "its disk is full"
	case errors.Is(err, balsa.ErrFailed):
		return "its log and Node.Err say why"
	}
	return "the application has closed it"
}

// publicError converts the error of a change, which may be nil.
func publicError(err error) *failure {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, balsa.ErrFailed), errors.Is(err, balsa.ErrClosed):
		return fail(http.StatusGatewayTimeout, "the member that serves this request has stopped: %s", stopReason(err))
	case errors.Is(err, balsa.ErrUnknownOutcome):
		return fail(http.StatusGatewayTimeout, "%s", publicText(err.Error()))
	}
	return fail(http.StatusConflict, "%s", publicText(err.Error()))
}
