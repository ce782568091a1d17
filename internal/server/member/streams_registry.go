package member

import (
	"sync"

	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Streams are canceled when this member stops. Those that require a leader are also canceled after a long time without
// one. Otherwise the client would wait here while other members serve.

// streamsConfig has the settings and the dependencies. member.Config and member.Member document them.
type streamsConfig struct {
	*settings.Settings

	View    *part.View
	Routing *forward.Router
}

// Streams has the streaming RPCs in flight. It is safe for concurrent use.
type Streams struct {
	streamsConfig

	mu      sync.Mutex
	open    map[*openStream]struct{}
	stopErr error // set once this member has stopped
}

// newStreams returns a Registry.
func newStreams(c streamsConfig) *Streams {
	return &Streams{streamsConfig: c, open: map[*openStream]struct{}{}}
}
