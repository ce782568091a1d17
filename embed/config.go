package embed

import (
	"log/slog"
	"maps"
	"net/http"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// Config configures one member. The zero value is a one-member cluster with etcd's default ports on localhost, and the
// data directory default.balsa.
type Config struct {
	// File is a configuration file in etcd's format, YAML or JSON; none by default.
	File string
	// Settings are flags of "balsa server" by name, such as "data-dir": see docs/reference/settings.md. They override
	// File. An unknown name is an error. So is a protective setting that would not be in force, such as an empty
	// "trusted-ca-file" beside TLS: omit the settings that you do not use.
	//
	// If "listen-client-urls" is "", the member serves clients only through Server.Dial. If "listen-peer-urls" is "",
	// it has no peer port, and must be the only member.
	//
	// In a listen URL, port 0 selects a free port, and unix://PATH a Unix socket. Only a single member can have port 0
	// as its peer port. Abstract sockets are rejected: use Server.Dial instead.
	Settings map[string]string
	// Logger receives the server's log. If it is nil, the settings log-level, log-format and log-outputs apply: by
	// default, JSON on standard error.
	Logger *slog.Logger
	// JoinUser and JoinPassword authenticate at the servers in the setting "join". The user needs the role root.
	JoinUser, JoinPassword string

	// ServiceRegister registers the application's gRPC services on the client ports and for Server.Dial. It is called
	// several times, each with a new server: by Start, which fails if Balsa has a service of the same name, and
	// whenever the member starts. It must register the same services each time, and must not serve or stop the server.
	//
	// Calls wait for Ready. They have the client's certificate, but etcd's authentication does not protect them. Close
	// cancels their contexts, and does not wait for their handlers beyond its grace period.
	//
	// Calls need no leader, and are never forwarded: a learner serves them too, and WithRequireLeader has no effect.
	// While the member is not running, as during a migration, they get Unavailable, and HTTP requests status 503.
	//
	// The limits on connections, streams and headers apply, and so does the setting cors. max-request-bytes limits gRPC
	// requests, and can be raised to 2 GiB. HTTP bodies have no limit. Rate limits, the setting memory, the audit log
	// and the metrics grpc_server_* do not cover these calls. Messages of gogo/protobuf work too.
	ServiceRegister func(*grpc.Server)
	// UserHandlers are the application's HTTP handlers on the client ports, by their http.ServeMux pattern. They are
	// served like its gRPC services. One may replace a route such as /metrics, but Start fails for "/" and "/v3/".
	UserHandlers map[string]http.Handler
}

// options converts the configuration.
func (c Config) options() (starter.Embedded, error) {
	flags := map[string]string{}
	if c.File != "" {
		flags["config-file"] = c.File
	}
	maps.Copy(flags, c.Settings)
	if c.File != "" && flags["config-file"] != c.File {
		return starter.Embedded{}, loader.Invalid("Config.File and the setting config-file differ: remove one of them")
	}
	return starter.Embedded{
		Flags: flags, JoinLogin: &dial.Login{User: c.JoinUser, Password: c.JoinPassword}, Logger: c.Logger,
		Complete: c.addServices,
	}, nil
}

// addServices adds the application's endpoints to the member's settings.
func (c Config) addServices(s *loader.Server) error {
	s.Application = settings.Application{Register: c.ServiceRegister, Handlers: maps.Clone(c.UserHandlers)}
	if err := instance.CheckApplication(&s.Settings, s.Application); err != nil {
		return loader.Invalid("%w", err)
	}
	return nil
}
