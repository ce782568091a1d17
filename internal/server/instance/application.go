package instance

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/server/httpapi"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// CheckApplication fails if an application's services conflict with the server's.
func CheckApplication(s *settings.Settings, app settings.Application) error {
	return errors.Join(rpc.CheckApplication(app), httpapi.CheckApplication(s, app))
}
