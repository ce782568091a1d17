package loader

import (
	"cmp"
	"strings"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
)

// Report is the result of starter.Check.
type Report struct {
	Settings []UsedSetting
	Warnings []string
	Errors   []error // each is a reason why the server would not start
}

// UsedSetting is a line in the output of "balsa config check".
type UsedSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	From  string `json:"from"`
}

// Used returns the settings as the server would use them, after Complete. It leaves out the defaults that depend on
// other settings, unless the server would start.
func (r *Draft) Used(wouldStart bool) (all []UsedSetting) {
	for _, s := range All {
		g := r.values[s.Name]
		from := g.where
		switch g.origin {
		case fromDefault:
			from = "default"
		case fromFile:
			from = from[:strings.LastIndex(from, ": ")]
		}
		all = append(all, UsedSetting{s.Name, r.valueOf(s.Name, wouldStart), from})
	}
	return all
}

// valueOf returns the value of a setting. Some defaults depend on other settings.
func (r *Draft) valueOf(name string, wouldStart bool) string {
	c, value := r.settings, r.values[name].value
	switch {
	case r.hidden[name]:
		return "(invalid)"
	case IsSecret(name) && r.values[name].origin != fromDefault:
		return "(hidden)"
	case name == "backup-url":
		return cmp.Or(archiveurl.Redact(c.Backup.URL), c.Backup.flags.URL)
	case value != "" || !wouldStart:
		return value
	case name == "data-dir":
		return c.Dir
	case name == "advertise-client-urls":
		return strings.Join(c.listenClient, ",")
	}
	return value
}
