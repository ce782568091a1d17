package loader

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// Input that may not mean what the server would take it to mean is an error. A wrong guess could delete backups, or
// start a member in an empty directory.

// checkMeaning rejects a valid value that has a second reading. The setting must have been applied, and g is as given.
func (r *Draft) checkMeaning(s Setting, g sourcedValue) error {
	if err := r.checkUnit(s.Name, unquoted(g.value)); err != nil {
		return Invalid("%s %q %w", g.where, g.value, err)
	}
	if err := checkText(s, r.values[s.Name]); err != nil {
		return Invalid("the value of %s %w%s", g.where, err, r.caution(s.Name, g.value))
	}
	return nil
}

var (
	// Other tools read a capital M as months. After hours or days it can only be minutes.
	capitalM = lazyregexp.New(`^\+?[0-9. ]+M`)
	// Backup tools such as restic also read a small m as months. Numbers such as 30 and 90 are usual for minutes.
	smallM = lazyregexp.New(`^(1?[0-9]|2[0-4]|36|48|72|84) ?m$`)
	// In many locales, 1.095 is a thousand and ninety-five.
	thousands = lazyregexp.New(`^[1-9][0-9]{0,2}\.[0-9]{3} ?[A-Za-z]+$`)
	// decidesDeletion matches the settings that say how much data is kept.
	decidesDeletion = lazyregexp.New(`^(auto-compaction-.*|backup-retention|audit-log-bytes)$`)
)

func (r *Draft) checkUnit(name, value string) error {
	b := r.settings.Backup
	mayBeMonths := strings.HasSuffix(name, "-retention") || name == "backup-interval" || name == "scrub-interval"
	isImplausible := name == "backup-retention" && b.retention < b.interval && b.interval >= 10*time.Minute
	switch {
	case mayBeMonths && capitalM().MatchString(value), isImplausible && smallM().MatchString(value):
		return errors.New("may mean minutes or months: for example, write three minutes as 3m0s, and three months " +
			"as 2160h")
	case decidesDeletion().MatchString(name) && thousands().MatchString(value):
		return errors.New("may have a decimal point or a thousands separator: use a whole number")
	}
	return nil
}

// trailingComment also matches what systemd makes of a comment after a closing quote.
var trailingComment = lazyregexp.New(`\s#|#\s`)

// checkText rejects the quotes, spaces or comment that are left in a parsed value, as by "docker --env-file". Removing
// them instead would give a member that has run with that value another data directory.
func checkText(s Setting, g sourcedValue) error {
	if s.Name == "initial-cluster-token" && g.origin > fromFile { // any text works, if all members have the same
		return nil
	}
	if g.origin == fromEnvironment && trailingComment().MatchString(g.value) {
		return errors.New("has a comment that would be part of it: move the comment to its own line")
	}
	values := []string{g.value}
	if s.kind.name == kindList.name {
		values = append(values, items(g.value)...)
	}
	for _, value := range values {
		if err := textfile.CheckValue(value); err != nil {
			return err
		}
	}
	return nil
}

// caution says how to correct a value without losing the member's files, or its cluster.
func (r *Draft) caution(name, value string) string {
	const first = ". If this member has run with that value, it would then start without its data: first "
	switch {
	case name == "data-dir", name == "wal-dir":
		return first + "move the files in " + strconv.Quote(absPath(value)) + " to the intended directory"
	case name == "name" && r.values["data-dir"].value == "":
		return first + "set data-dir to " + strconv.Quote(absPath(value+memberdir.DefaultSuffix))
	case name == "initial-cluster-token":
		return ". If the cluster has run with that value, keep it as it is, and move it to --initial-cluster-token"
	}
	return ""
}

// lostLimit is a sign that a setting was meant to have a value, such as a template that has left it empty.
type lostLimit struct {
	setting string
	problem string
}

// defaultDeletes has the settings whose default deletes data, and reports whether the server has such data.
var defaultDeletes = map[string]func(*Server) bool{
	"backup-retention": func(c *Server) bool { return c.Backup.URL != "" },
	"audit-log-bytes":  func(c *Server) bool { return c.AuditLog != "" },
}

// checkLostLimits rejects a default that would delete data, if the setting may have been meant to keep more.
func (r *Draft) checkLostLimits() {
	for _, l := range r.lostLimits {
		hasData := defaultDeletes[l.setting]
		if hasData != nil && hasData(r.settings) && r.values[l.setting].origin == fromDefault {
			r.fail(Invalid("%s, so the default of %s would delete data: set %[2]s", l.problem, l.setting))
		}
	}
}

// checkVariables looks for settings that the environment would lose.
func (r *Draft) checkVariables(environ []string) {
	for _, assignment := range environ {
		given, value, _ := strings.Cut(assignment, "=")
		variable := strings.TrimLeft(given, "\ufeff")
		switch {
		case !strings.HasPrefix(variable, "BALSA_") && !strings.HasPrefix(variable, "ETCD_"):
		case variable != given:
			r.fail(Invalid("the name of %s starts with a byte order mark: save its file without one", variable))
		case value == "":
			r.lostLimits = append(r.lostLimits, lostLimit{nameOfVariable(variable), variable + " has no value"})
		}
	}
}

// keepsData matches the settings whose default would silently delete data, or leave it without a backup or encryption.
var keepsData = lazyregexp.New(`^(backup|auto-compaction|audit-log)`)

// checkMisspelling rejects an unknown name that resembles a setting that keeps data. A name that may also be another
// program's is only a lostLimit.
func checkMisspelling(name, where string, from origin) ([]lostLimit, error) {
	meant := suggest.Nearest(name, settingNames(), 2)
	switch {
	// Backup scripts and Kubernetes distributions use this prefix too, as in ETCD_SNAPSHOT_RETENTION.
	case from == fromEnvironment && strings.HasPrefix(where, "ETCD_") && !decidesDeletion().MatchString(meant):
	case keepsData().MatchString(meant):
		return nil, misspelled(where, meant)
	case strings.Contains(name, "retention") && !strings.Contains(name, "compact"), name == "backup":
		return []lostLimit{{"backup-retention", where + " is not a known setting"}}, nil
	}
	return nil, nil
}

func misspelled(where, meant string) error {
	return Invalid("%s is not a known setting (did you mean %s?): correct it, or remove it", where, meant)
}
