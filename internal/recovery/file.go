package recovery

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// A file has the lowest version that can express it. Releases reject the versions that they do not know.
const (
	fileVersion     = 1
	takeoverVersion = 2 // since 0.6.0
	archiveVersion  = 3 // a plan with an archive, or a rehearsal
)

// FileBytesMax is the size above which a report or a plan is rejected. A server's has a few KiB, but a plan for a
// balsa.Host has up to 1 KiB for each group of each survivor.
const FileBytesMax = 128 << 20

// File is a report or a plan as operators copy it between hosts.
type File struct {
	Version int     `json:"balsa_recovery"`
	Report  *Report `json:"report,omitempty"`
	Plan    *Plan   `json:"plan,omitempty"`
	// Checksum covers the values, not their layout. A wrong digit could make the wrong survivor win.
	Checksum string `json:"checksum"`
}

func (f File) version() int {
	switch p := f.Plan; {
	case p == nil:
		return fileVersion
	case p.Archive != nil || p.IsRehearsal():
		return archiveVersion
	case p.IsTakeover():
		return takeoverVersion
	}
	return fileVersion
}

func (f File) checksum() string {
	f.Checksum = ""
	if f.Report != nil {
		f.Report = new(f.Report.checksummed())
	}
	if f.Plan != nil {
		f.Plan = new(*f.Plan)
		f.Plan.Reports = slices.Clone(f.Plan.Reports)
		for i, r := range f.Plan.Reports {
			f.Plan.Reports[i] = r.checksummed()
		}
	}
	b, _ := json.Marshal(f) // no field can fail
	return fmt.Sprintf("%.8x", sha256.Sum256(b))
}

// checksummed omits the fields that older releases skip. Those releases would otherwise reject the file.
func (r Report) checksummed() Report {
	r.Fingerprints, r.Replica, r.Pending, r.BackupURL = nil, false, false, ""
	return r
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
	switch err := json.Unmarshal(b, &f); {
	case f.Version > archiveVersion:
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

// DecodePlan is Decode for a file that must be a plan.
func DecodePlan(b []byte) (*Plan, error) {
	f, err := Decode(b)
	if err == nil && f.Plan == nil {
		err = errors.New("it is a report, not a plan")
	}
	return f.Plan, err
}

func (p *Plan) isConsistent() bool {
	needsServers := p.IsTakeover() || p.Archive != nil
	hasValidID := p.fencesOldCluster() || p.IsRehearsal() && p.IsTakeover()
	return hasValidID && (!needsServers || p.Chosen().Store != nil)
}
