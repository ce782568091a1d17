package reports

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestCertificatesThatEnd: the expiry warning is logged in time, at a bounded rate, and stops after a rotation.
func TestCertificatesThatEnd(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	started := time.Now()
	made := func(name string, from, days int) *x509.Certificate {
		return &x509.Certificate{
			Raw: []byte(name), Subject: pkix.Name{CommonName: name},
			NotBefore: started.Add(time.Duration(from) * day), NotAfter: started.Add(time.Duration(from+days) * day),
		}
	}
	inUse := []*x509.Certificate{made("long", 0, 5000), made("year", 0, 365)}
	var log bytes.Buffer
	e := &expiryMonitor{warned: map[string]expiryWarning{}, config: &settings.Deps{
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Certificates: map[string]func() []*x509.Certificate{
			"client": func() []*x509.Certificate { return inUse },
			"peer":   func() []*x509.Certificate { return nil },
		},
	}}
	for _, step := range []struct {
		day   float64
		lines string
	}{
		{0, ""}, {334, ""}, {336, "WARN year"}, {336.5, ""}, {337.1, "WARN year"}, {364.9, "WARN year"},
		{365.1, "ERROR year"}, {365.2, ""}, {400, ""}, {478, ""}, {480, "WARN next"},
	} {
		if step.day == 400 {
			inUse[1] = made("next", 399, 100)
		}
		log.Reset()
		e.check(started.Add(time.Duration(step.day * float64(day))))
		level, name, _ := strings.Cut(step.lines, " ")
		if got := log.String(); strings.Count(got, "\n") != min(len(step.lines), 1) ||
			!strings.Contains(got, level) || !strings.Contains(got, name) {
			t.Errorf("day %v: want %q, got %q", step.day, step.lines, got)
		}
	}
}
