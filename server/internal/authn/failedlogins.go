package authn

import (
	"log/slog"
	"strings"

	"github.com/balsa-raft/balsa/internal/ratelog"
)

// failedLogins tells operators of wrong passwords.
type failedLogins struct{ limiter ratelog.Limiter }

// failedNameBytesMax is how much of a user's name is in the log. It may be as long as a request.
const failedNameBytesMax = 100

// Log takes in that somebody has failed to log in as a user.
func (f *failedLogins) Log(logger *slog.Logger, from, user string) {
	if len(user) > failedNameBytesMax {
		user = strings.ToValidUTF8(user[:failedNameBytesMax], "") + "..."
	}
	f.limiter.Log(logger.Info, "a login has failed: no such user, or another password", "remote-addr", from, "user",
		user)
}
