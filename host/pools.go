package host

import "sync"

// pools have what callers of this host have waited with, for others to use again. No two hosts share it: a channel that
// was made in a bubble of testing/synctest can be used only there.
type pools struct {
	signals sync.Pool // channels of proposals that have ended
}

func (p *pools) signal() chan struct{} {
	if c, ok := p.signals.Get().(chan struct{}); ok {
		return c
	}
	return make(chan struct{}, 1)
}
