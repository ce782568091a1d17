package diagnosis

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The comparison of the members' JWT keys.

// KeyDigest identifies a JWT key, or is empty. Only peers may get it, because a weak secret can be guessed from it.
type KeyDigest []byte

// KeyDigests are those of the key that a member uses, and of the one that is in its files now.
type KeyDigests struct {
	Loaded  KeyDigest `json:"loaded,omitzero"`
	InFiles KeyDigest `json:"inFiles,omitzero"`
}

// KeyNumbers replace KeyDigests for clients. Equal keys have equal numbers within one survey. Zero means unknown.
type KeyNumbers struct {
	Survey  ID  `json:"survey"`
	Loaded  int `json:"loaded"`
	InFiles int `json:"inFiles,omitzero"`
}

func numberKeys(all []Observation) {
	survey, numbers := ID(rand.Uint64()), map[string]int{"": 0}
	number := func(d KeyDigest) int {
		if _, ok := numbers[string(d)]; !ok {
			numbers[string(d)] = len(numbers)
		}
		return numbers[string(d)]
	}
	for i, o := range all {
		if r := o.Report; r != nil && len(r.TokenKeys.Loaded) > 0 {
			all[i].TokenKeys = KeyNumbers{survey, number(r.TokenKeys.Loaded), number(r.TokenKeys.InFiles)}
		}
	}
}

// tokenKeys returns the numbers, by member, of the survey that has compared the most members.
func (c *cluster) tokenKeys() (most map[ID]KeyNumbers) {
	surveys := map[ID]map[ID]KeyNumbers{}
	for _, o := range c.histories[0] {
		k := o.TokenKeys
		if k.Loaded == 0 {
			continue
		}
		if surveys[k.Survey] == nil {
			surveys[k.Survey] = map[ID]KeyNumbers{}
		}
		surveys[k.Survey][o.Report.ID] = k
		if len(surveys[k.Survey]) > len(most) {
			most = surveys[k.Survey]
		}
	}
	return most
}

func checkTokenKeys(c *cluster) []Finding {
	keys := c.tokenKeys()
	f := Finding{
		Severity: Warning,
		advice: remedy.Do(remedy.FixSettings, "Give all members the same key files, and restart those that use "+
			"another key, one at a time. Clients must then log in again."),
	}
	for _, m := range c.running() {
		if k := keys[m.ID]; cmp.Or(k.InFiles, k.Loaded) != k.Loaded {
			f.Members = append(f.Members, m.title)
			f.Evidence = append(f.Evidence, sprintf("%s uses key #%d, but its files now have key #%d", m.title,
				k.Loaded, k.InFiles))
		}
	}
	text, odd := differences(c.running(), func(r *Report) (string, bool) {
		return sprintf("key #%d", keys[r.ID].Loaded), keys[r.ID].Loaded != 0
	})
	switch {
	case text != "":
		f.Problem = "The members use different JWT keys in --auth-token, so they reject each other's tokens."
		f.Members, f.Evidence = odd, slices.Insert(f.Evidence, 0, "they use "+text)
	case len(f.Members) > 0 && len(c.members) > 1:
		f.Problem = sprintf("The JWT key in --auth-token has changed on %s, so after a restart the members would "+
			"reject each other's tokens.", list(f.Members))
	default:
		return nil
	}
	f.commands = onHost(remedy.CheckConfig, f.Members...)
	return []Finding{f}
}

func (c *cluster) tokenKeyOmissions() []Omission {
	keys := c.tokenKeys()
	unknown := c.filter(func(m *member) bool {
		return m.runs() && m.seen.Report.Settings["auth-token"] == "jwt" && keys[m.ID].Loaded == 0
	})
	if len(unknown) == 0 {
		return nil
	}
	return []Omission{{"the JWT keys of " + list(titles(unknown)), "no member has compared them"}}
}
