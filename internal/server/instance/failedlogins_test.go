package instance

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// TestFailedLoginsInTheLog: only wrong passwords are logged, long names are truncated, and only users are named.
func TestFailedLoginsInTheLog(t *testing.T) { simulate(t, testFailedLoginsInTheLog) }

func testFailedLoginsInTheLog(t *testing.T) {
	log := &lockedBuffer{}
	s := start(t, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	c, root, _ := s.withUsers(t)
	long := "eve" + strings.Repeat("é", 1<<13)
	c.mustCall("UserAdd", fmt.Sprintf(`name:%q password:"e"`, long), "token", root)
	before := len(log.String())
	for range cap(s.Passwords.Waiting) {
		s.Passwords.Waiting <- struct{}{}
	}
	if got := c.call("Authenticate", `name:"bob" password:"x"`); !strings.Contains(got, "too many requests") {
		t.Errorf("a login beyond the queue limit: %s", got)
	}
	for range cap(s.Passwords.Waiting) {
		<-s.Passwords.Waiting
	}
	if got := log.String()[before:]; strings.Contains(got, "login") {
		t.Errorf("a login whose password was never checked is in the log: %s", got)
	}
	c.call("Authenticate", fmt.Sprintf(`name:%q password:"x"`, long))
	c.call("Authenticate", `name:"root:s3cr3t" password:"x"`)
	got := log.String()[before:]
	if strings.Contains(got, "s3cr3t") || !strings.Contains(got, "user=(unknown)") {
		t.Errorf("a name that is no user's: %.1000s", got)
	}
	if !strings.Contains(got, "user=eve") || !strings.Contains(got, "remote-addr=127.0.0.1:") || len(got) > 1000 {
		t.Errorf("%d bytes in the log: %.1000s", len(got), got)
	}
}
