package recovery

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/encoding/textfile"
)

// Only the plan of a takeover has the later version, which 0.5.0 and earlier reject.
const fileVersion, takeoverVersion = 1, 2

// File is a report or a plan as operators copy it between hosts.
type File struct {
	Version int     `json:"balsa_recovery"`
	Report  *Report `json:"report,omitempty"`
	Plan    *Plan   `json:"plan,omitempty"`
	// Checksum covers the values, not their layout. A wrong digit could make the wrong survivor win.
	Checksum string `json:"checksum"`
}

func (f File) version() int {
	if f.Plan != nil && f.Plan.IsTakeover() {
		return takeoverVersion
	}
	return fileVersion
}

func (f File) checksum() string {
	f.Checksum = ""
	if f.Report != nil { // 0.4.0 and older skip the fingerprints, and would reject the report
		f.Report = new(*f.Report)
		f.Report.Fingerprints = nil
	}
	b, _ := json.Marshal(f) // no field can fail
	return fmt.Sprintf("%.8x", sha256.Sum256(b))
}

// Encode returns the file's content.
func (f File) Encode() []byte {
	var read File // as Decode will see it: JSON replaces invalid UTF-8
	b, _ := json.Marshal(f)
	_ = json.Unmarshal(b, &read)
	read.Version = read.version()
	read.Checksum = read.checksum()
	b, _ = json.MarshalIndent(read, "", "  ")
	return append(b, '\n')
}

// Decode parses and verifies a file.
func Decode(b []byte) (f File, err error) {
	switch err := json.Unmarshal(textfile.Decode(b), &f); {
	case f.Version > takeoverVersion:
		return f, errors.New("a newer version of Balsa wrote it: use the same version on all hosts")
	case err != nil:
		return f, fmt.Errorf(`it is not a complete file of "balsa recover" (%w): copy it again`, err)
	case f.Version != f.version() || (f.Report == nil) == (f.Plan == nil):
		return f, errors.New(`it is not a file of "balsa recover report" or "balsa recover plan"`)
	case f.Checksum != f.checksum():
		return f, errors.New("checksum mismatch: it was edited or corrupted; copy or create it again")
	case f.Plan != nil && !f.Plan.isConsistent():
		return f, errors.New("the plan is inconsistent: create it again")
	}
	return f, nil
}

func (p *Plan) isConsistent() bool {
	return p.fencesOldCluster() && (!p.IsTakeover() || p.Chosen().Store != nil)
}
