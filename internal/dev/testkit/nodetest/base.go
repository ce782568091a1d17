package nodetest

import (
	"cmp"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// Given is what a test gives to a part of a member. All fields are optional.
type Given struct {
	Settings   *settings.Settings
	ID         uint64
	Logger     *slog.Logger
	FS         vfs.FS
	MemberDir  string
	ClientURLs []string
	Disk       *platform.Disk
	Metrics    *metrics.Metrics
	Health     *health.Signal
	Node       part.Node
	Store      part.Store
	View       *part.View
	Peers      part.Peers
}

// Base returns g as a part takes it.
func (g Given) Base() *part.Base {
	logger := cmp.Or(g.Logger, slog.New(slog.DiscardHandler))
	return &part.Base{
		Setup: part.Setup{
			Settings: cmp.Or(g.Settings, &settings.Settings{}), Identity: settings.Identity{ID: g.ID},
			Deps:      settings.Deps{Logger: logger, Env: platform.Env{FS: g.FS}},
			MemberDir: g.MemberDir, ClientURLs: g.ClientURLs, Disk: g.Disk, Metrics: g.Metrics, Health: g.Health,
		},
		Node: g.Node, Store: g.Store, View: g.View, Peers: g.Peers,
	}
}
