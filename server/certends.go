package server

import (
	"context"
	"crypto/x509"
	"log/slog"
	"maps"
	"slices"
	"time"
)

const (
	// A certificate ends soon if less than endsSoonShare of its time is left, and less than endsSoonMax. Programs that
	// renew certificates have done so before.
	endsSoonShare = 5
	endsSoonMax   = 30 * 24 * time.Hour

	// endsLook is how often the log looks at the certificates, and endsReminder how often it repeats itself.
	endsLook     = time.Minute
	endsReminder = 24 * time.Hour
)

func endsSoon(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(c.NotAfter.Sub(c.NotBefore)/endsSoonShare, endsSoonMax)
}

// firstEnds calls visit with the certificate of each side that ends first.
func (c memberConfig) firstEnds(visit func(side string, first *x509.Certificate)) {
	for _, side := range slices.Sorted(maps.Keys(c.Certificates)) {
		all := c.Certificates[side]()
		if len(all) > 0 {
			visit(side, slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
		}
	}
}

// endings warns in the log of certificates that end soon. Only its look uses it.
type endings struct {
	config memberConfig
	told   map[string]toldEnd // by side
}

type toldEnd struct {
	of *x509.Certificate
	at time.Time
}

func (s *member) watchCertificates(ctx context.Context) {
	e := &endings{config: s.config, told: map[string]toldEnd{}}
	tick := time.NewTicker(endsLook)
	defer tick.Stop()
	for {
		e.look(time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (e *endings) look(now time.Time) {
	e.config.firstEnds(func(side string, c *x509.Certificate) {
		told := e.told[side]
		hasEnded := !now.Before(c.NotAfter)
		isNews := !c.Equal(told.of) || hasEnded && told.at.Before(c.NotAfter) || now.Sub(told.at) >= endsReminder
		if !endsSoon(c, now) || !isNews {
			return
		}
		e.told[side] = toldEnd{c, now}
		level, text := slog.LevelWarn, "a certificate of this member ends soon: exchange its files"
		if hasEnded {
			level, text = slog.LevelError, "a certificate of this member has ended, and nobody accepts it any more"
		}
		e.config.Logger.Log(context.Background(), level, text, "side", side, "subject", c.Subject.String(),
			"ends", c.NotAfter)
	})
}
