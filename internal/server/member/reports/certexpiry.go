package reports

import (
	"context"
	"crypto/x509"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

const (
	// A certificate expires soon if less than 1/expiresSoonShare of its lifetime is left, and less than expiresSoonMax.
	// Automatic renewal runs before that.
	expiresSoonShare = 5
	expiresSoonMax   = 30 * 24 * time.Hour

	// expiryCheckInterval is how often the certificates are checked, and expiryReminder how often a warning is
	// repeated.
	expiryCheckInterval = time.Minute
	expiryReminder      = 24 * time.Hour
)

func expiresSoon(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(c.NotAfter.Sub(c.NotBefore)/expiresSoonShare, expiresSoonMax)
}

// earliestExpiries calls visit with the certificate of each side that expires first.
func earliestExpiries(c *settings.Deps, visit func(side string, first *x509.Certificate)) {
	for _, side := range slices.Sorted(maps.Keys(c.Certificates)) {
		all := c.Certificates[side]()
		if len(all) > 0 {
			visit(side, slices.MinFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
		}
	}
}

// expiryMonitor logs a warning for certificates that expire soon. It is not safe for concurrent use.
type expiryMonitor struct {
	config *settings.Deps
	warned map[string]expiryWarning // by side
}

type expiryWarning struct {
	cert *x509.Certificate
	at   time.Time
}

func (s *Reporter) watchCertificates(ctx context.Context) {
	e := &expiryMonitor{config: &s.Deps, warned: map[string]expiryWarning{}}
	tick := time.NewTicker(expiryCheckInterval)
	defer tick.Stop()
	for {
		e.check(time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (e *expiryMonitor) check(now time.Time) {
	earliestExpiries(e.config, func(side string, c *x509.Certificate) {
		lastWarning := e.warned[side]
		expired := !now.Before(c.NotAfter)
		changed := !c.Equal(lastWarning.cert) || expired && lastWarning.at.Before(c.NotAfter) ||
			now.Sub(lastWarning.at) >= expiryReminder
		if !expiresSoon(c, now) || !changed {
			return
		}
		e.warned[side] = expiryWarning{c, now}
		level, text := slog.LevelWarn, "certificate expires soon; replace its files"
		if expired {
			level, text = slog.LevelError, "certificate has expired and is no longer accepted; replace its files"
		}
		e.config.Logger.Log(context.Background(), level, text, "side", side, "subject", c.Subject.String(),
			"ends", c.NotAfter)
	})
}
