package authn

import (
	"cmp"
	"log/slog"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// UnknownUser replaces, in all logs, a name that is not a user. Such a name may be a password in the wrong field, or
// NAME:PASSWORD.
const UnknownUser = "(unknown)"

// failedLogins logs failed logins at a bounded rate.
type failedLogins struct{ limiter ratelog.Limiter }

// failedNameBytesMax truncates the user name in the log, which could otherwise have 32 KiB.
const failedNameBytesMax = 100

// Log logs a failed login. user is the zero value if the name is not a user.
func (f *failedLogins) Log(logger *slog.Logger, from string, user auth.User, isPasswordEmpty bool) {
	name := cmp.Or(user.Name, UnknownUser)
	if len(name) > failedNameBytesMax {
		name = strings.ToValidUTF8(name[:failedNameBytesMax], "") + "..."
	}
	if isPasswordEmpty {
		f.limiter.Log(logger.Info, "login failed: the password is empty", "remote-addr", from, "user", name,
			"advice", "give the client its password, or set one with balsa user passwd")
		return
	}
	f.limiter.Log(logger.Info, "login failed: unknown user or wrong password", "remote-addr", from, "user", name)
}
