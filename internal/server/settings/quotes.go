package settings

import (
	"fmt"
	"slices"
)

// unquotesItself has the settings of kindText that remove quotes when they are applied.
var unquotesItself = []string{"auth-token", "backup-url", "clock-drift"}

// checkQuotes warns of quotes or spaces around a verbatim value, as "docker --env-file" leaves them. They stay: without
// them, an existing member would start with another directory, or with another ID.
func (r *loadResult) checkQuotes(s Setting, g sourcedValue) {
	isVerbatim := s.kind.doc == kindText.doc && !slices.Contains(unquotesItself, s.Name)
	if !isVerbatim || unquoted(g.value) == g.value {
		return
	}
	advice := "remove them"
	switch {
	case s.Name == "data-dir" || s.Name == "wal-dir":
		advice = "stop the member, move the files in " + absPath(g.value) + " to the intended directory, and only " +
			"then correct the setting"
	case s.Name == "name" && r.values["data-dir"].value == "":
		advice = "set --data-dir to the current data directory, which is named after the member, before you remove them"
	case s.Name == "initial-cluster-token":
		advice = "keep the token the same on all initial members"
	}
	r.settings.risks = append(r.settings.risks,
		fmt.Sprintf("the quotes or spaces around the value of %s are part of it: %s", g.where, advice))
}
