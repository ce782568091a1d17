package condition

import (
	"encoding/base64"
	"encoding/json"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The HTTP headers in which the probes of a member that is not running report its Kind and its Detail.
const (
	Header       = "Balsa-Condition"
	DetailHeader = "Balsa-Condition-Detail"
)

// Detail is what the text of a waiting member says beyond its Kind.
type Detail struct {
	Kind   Kind          `json:"kind,omitzero"` // see Kind.Refine
	Remedy remedy.Remedy `json:"remedy,omitzero"`
}

// DetailOf returns the detail of a condition.
func DetailOf(err error) Detail { return Detail{Of(err).Refine(err), remedy.Of(err)} }

// Encode returns the value of DetailHeader. Plain JSON could have bytes of a path that a header must not contain.
func (d Detail) Encode() string {
	b, _ := json.Marshal(d) // it has no type that can fail
	return base64.StdEncoding.EncodeToString(b)
}

// Waiting returns the condition of a member that waits. It does not wrap cause, which would pass for a failure.
func Waiting(kind Kind, cause error) error {
	return Detail{kind.Refine(cause), remedy.Of(cause)}.condition(kind, cause.Error())
}

// FromProbe returns the condition that a probe has reported, given the values of its two headers.
func FromProbe(kind Kind, detail, text string) error {
	var d Detail
	b, err := base64.StdEncoding.DecodeString(detail)
	if err != nil || json.Unmarshal(b, &d) != nil {
		d = Detail{Kind: kind}
	}
	return d.condition(kind, text)
}

func (d Detail) condition(kind Kind, text string) error {
	for _, r := range refinements {
		if r.of == kind && r.kind == d.Kind {
			return New(kind, d.Remedy.In(text), nil, r.cause)
		}
	}
	return New(kind, d.Remedy.In(text), nil)
}
