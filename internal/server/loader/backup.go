package loader

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
)

// Backup has the settings of continuous backup.
type Backup struct {
	URL                 string
	Keys                archiveurl.Options
	AutoRestore         bool
	History             string
	interval, retention time.Duration
	// flags are what the operator has set. ConfigureBackup completes them.
	flags backuppolicy.Flags
}

var continuousBackup = group{"Continuous backup", []Setting{
	newSetting("backup-url", "",
		"archive for full backups and the log: file:///path, s3://bucket/prefix, or none to end backups (default: "+
			"the cluster's, if it has one)",
		kindUnquoted, nil, func(c *Server, v string) error {
			c.Backup.URL = v // checkBackup validates it: an error here would quote any secret in it
			if c.Backup.flags.URL = ""; archiveurl.IsNone(v) {
				c.Backup.URL, c.Backup.flags.URL = "", backuppolicy.None
			}
			return nil
		}).onOverride(harmlessUnlessInFile),
	timeSetting("backup-interval", inDays(backuppolicy.DefaultInterval),
		"interval between full backups; if unset, the cluster's applies", kindDays,
		func(c *Server) *time.Duration { return &c.Backup.interval }).onOverride(harmlessUnlessInFile),
	timeSetting("backup-retention", inDays(backuppolicy.DefaultRetention),
		"how far back a restore can go; older backups are deleted; if unset, the cluster's applies", kindDays,
		func(c *Server) *time.Duration { return &c.Backup.retention }).onOverride(harmlessUnlessInFile),
	newSetting("backup-recipients", "",
		"age public keys, or files that list them, to encrypt the archive for, or none (default: the cluster's, "+
			"if it has any)", kindList, nil, func(c *Server, v string) error {
			c.Backup.Keys.Recipients, c.Backup.flags.Recipients = items(v), ""
			if archiveurl.IsNone(v) {
				c.Backup.Keys.Recipients, c.Backup.flags.Recipients = nil, backuppolicy.None
			}
			return nil
		}).overridableIf(override.wasUnset),
	boolSetting("backup-auto-restore", "restore from the archive if all members start with empty data directories",
		func(c *Server) *bool { return &c.Backup.AutoRestore }),
	textSetting("backup-identity-file", "", "file with an age private key, for --backup-auto-restore",
		func(c *Server) *string { return &c.Backup.Keys.IdentityFile }).onOverride(harmlessUnlessInFile),
	textSetting("backup-history", "", "history to restore automatically (default: the current one)",
		func(c *Server) *string { return &c.Backup.History }).onOverride(harmlessUnlessInFile),
}}

var (
	kindDays    = kind{"duration", "duration (also in days, such as 7d)", parseDays}
	leadingDays = lazyregexp.New(`^([0-9.]+) ?d(?:ays?)?`)
)

// parseDays rejects 0, which could be meant as "never" or "forever" but would select the default.
func parseDays(v string) (string, error) {
	v = strings.ToLower(unquoted(v))
	if m := leadingDays().FindStringSubmatch(v); m != nil {
		if days, err := strconv.ParseFloat(m[1], 64); err == nil {
			v = strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + v[len(m[0]):]
		}
	}
	d, err := time.ParseDuration(strings.ReplaceAll(v, " ", ""))
	if err != nil || d < time.Second {
		return "", errors.New("must be a duration of at least 1s, such as 30m, 6h or 7d")
	}
	return d.String(), nil
}

// checkBackup validates the backup settings without reading keys or credentials, which only a server needs.
func (c *Server) checkBackup(values map[string]sourcedValue) error {
	isSet := func(name string) bool { return values[name].origin != fromDefault && values[name].value != "" }
	if isSet("backup-interval") {
		c.Backup.flags.Interval = c.Backup.interval
	}
	if isSet("backup-retention") {
		c.Backup.flags.Retention = c.Backup.retention
	}
	b := c.Backup
	if b.URL == "" {
		if b.AutoRestore {
			return Invalid("--backup-auto-restore needs an archive: set --backup-url or, to end backups, remove both")
		}
		for _, name := range []string{"backup-interval", "backup-retention", "backup-recipients"} {
			if isSet(name) && b.flags.URL != backuppolicy.None {
				c.notes = append(c.notes, values[name].where+" has no effect, and no backups are taken, unless the "+
					"cluster has an archive: set --backup-url")
			}
		}
		return nil
	}
	switch dir, err := archiveurl.Dir(b.URL); {
	case err != nil:
		return Invalid("%s: %w", values["backup-url"].where, err)
	case archiveurl.IsRelative(b.URL) && !isMeantAsPath(b.URL):
		return Invalid("%s %s is neither a URL nor an absolute path: use s3://bucket/prefix, or the absolute "+
			"path of a mounted directory", values["backup-url"].where, b.URL)
	case dir != "" && isWithin(dir, c.Dir):
		return Invalid("%s %s is inside the data directory, and would be lost with it: use a directory on "+
			"another disk", values["backup-url"].where, b.URL)
	}
	relative := "--backup-url " + b.URL + " depends on the working directory: use an absolute path"
	if startsWithDot(b.URL) {
		c.notes = append(c.notes, relative)
	} else if archiveurl.IsRelative(b.URL) {
		c.risks = append(c.risks, relative+", or s3://bucket/prefix; backups now go to "+absPath(b.URL))
	}
	if b.AutoRestore && c.JoinEndpoints != nil && c.clusterText == "" {
		c.notes = append(c.notes, "--backup-auto-restore has no effect with --join alone: also list all members in "+
			"--initial-cluster")
	}
	return nil
}

// isMeantAsPath reports whether a relative path is plain, starts with a dot, or exists. Otherwise an NFS export or an
// unexpanded variable would become a directory on this host.
func isMeantAsPath(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir() || startsWithDot(path) || !strings.ContainsAny(path, `:$~%{<\`)
}

func startsWithDot(path string) bool {
	return strings.HasPrefix(path, "./") || strings.HasPrefix(path, "../")
}

func isWithin(path, dir string) bool {
	relative, err := filepath.Rel(realPath(dir), realPath(path))
	return err == nil && filepath.IsLocal(relative)
}

// realPath resolves the symbolic links in the part of a path that exists.
func realPath(path string) string {
	path, _ = filepath.Abs(path)
	if resolved, err := filepath.EvalSymlinks(path); err == nil || path == "" || path == filepath.Dir(path) {
		return resolved
	}
	return filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))
}

// ConfigureBackup applies the backup flags. It does not access the archive, whose outage must not prevent a start.
func (c *Server) ConfigureBackup() error {
	b := c.Backup
	if b.AutoRestore {
		b.Keys.History = b.History
		b.Keys.Listed = c.listedForRestore()
	}
	b.Keys.Dial = c.Env.SimulatedDial()
	opener := &archiveurl.Opener{Options: b.Keys}
	c.BackupFlags = b.flags
	c.BackupFlags.Archives = opener
	if b.URL == "" {
		// A copy of a member may lack the recipients' file. That matters only if it inherits an archive.
		keys, err := archiveurl.PublicKeys(b.Keys.Recipients)
		c.BackupFlags.Recipients, opener.Err = cmp.Or(keys, b.flags.Recipients), err
		return nil
	}
	a, err := archiveurl.Open(b.URL, b.Keys)
	if err != nil {
		return Invalid("invalid backup settings: %w", err)
	}
	if b.AutoRestore && a.Encrypt != nil && !a.Objects().DecryptsOwn() {
		return Invalid("--backup-auto-restore could not decrypt this cluster's backups: set " +
			"--backup-identity-file to the private key of one of --backup-recipients")
	}
	a.FullInterval, a.Retention = b.interval, b.retention
	c.Archive = a
	opened := c.BackupSettings()
	c.BackupFlags.URL, c.BackupFlags.Recipients = opened.URL, cmp.Or(opened.Recipients, b.flags.Recipients)
	return nil
}

// listedForRestore returns the names of the members that an automatic restore would create, or none if this server only
// joins.
func (c *Server) listedForRestore() (names []string) {
	if len(c.InitialCluster) == 0 && len(c.JoinEndpoints) == 0 {
		return []string{c.Name}
	}
	for _, m := range c.InitialCluster {
		names = append(names, m.Name)
	}
	return names
}
