package loader

import (
	"math"
	"strconv"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

// clientLimits has the per-client resource limits.
var clientLimits = group{"Per-client limits", []Setting{
	clientLimit("max-client-connections", settings.DefaultMaxClientConnections,
		"maximum connections per client; 0: no limit",
		func(c *Server) *int { return &c.MaxClientConnections }).onOverride(harmless),
	clientLimit("max-client-streams", settings.DefaultMaxClientStreams,
		"maximum requests and streams in flight per client; 0: no limit",
		func(c *Server) *int { return &c.MaxClientStreams }).onOverride(harmless),
	clientLimit("max-client-watches", settings.DefaultMaxClientWatches, "maximum watches per client; 0: no limit",
		func(c *Server) *int { return &c.MaxClientWatches }).onOverride(harmless),
	clientLimit("max-client-request-rate", settings.DefaultMaxClientRequestRate,
		"rate limit per client, in requests per second; 0: no limit",
		func(c *Server) *int { return &c.MaxClientRequestRate }).onOverride(harmless),
	newSetting("max-client-answer-bytes", "0",
		"maximum unread response bytes per client; 0: only the memory limit",
		kindBytes, nil, func(c *Server, v string) error {
			n, err := count(v, math.MaxInt64)
			c.MaxClientResponseBytes = int64(n)
			return err
		}).onOverride(harmless),
}}

func clientLimit(name string, value int, usage string, to func(*Server) *int) Setting {
	return newSetting(name, strconv.Itoa(value), usage, kindNumber, nil, func(c *Server, v string) error {
		n, err := count(v, math.MaxInt32)
		if *to(c) = int(n); n == 0 {
			*to(c) = -1
		}
		return err
	})
}
