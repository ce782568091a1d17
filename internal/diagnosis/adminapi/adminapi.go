// Package adminapi is the protocol between the command balsa and the handler of package admin.
//
//	HEAD PREFIX/                  nothing but Header; it needs no authorization
//	GET  PREFIX/[?group=N]        a diagnosis.Survey
//	POST PREFIX/change[?group=N]  takes a Change, and returns Changed
//
// An error has a status other than 200, and a line of plain text. Releases exchange these types as JSON: add fields,
// but never change what one means.
package adminapi

import (
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
)

const (
	// Header is in each response, so that a client can tell the handler from the application's other routes.
	Header = "Balsa-Admin"
	// ChangePath follows the prefix.
	ChangePath = "change"
	// GroupParameter selects a group of a Host by its decimal ID.
	GroupParameter = "group"

	// SurveyBytesMax bounds a survey. A client rejects a longer one.
	SurveyBytesMax = 64 << 20
	// SurveyTimeout covers the search for a group's host, the reports, and a second report of the members that lag.
	SurveyTimeout = 3*diagnosis.ReportTimeout + diagnosis.LagMin
	// ChangeTimeoutMax bounds Change.Timeout. A longer one is shortened.
	ChangeTimeoutMax = time.Minute
)

// Action is what a Change does.
type Action string

// The actions.
const (
	Add        Action = "add"
	Promote    Action = "promote"
	Remove     Action = "remove"
	MoveLeader Action = "move-leader"
)

// Change is a request about one member.
type Change struct {
	Action Action       `json:"action"`
	Member diagnosis.ID `json:"member,omitzero"`
	// Name replaces Member for Add. It is what the operator has typed: only the application knows how to read it.
	Name    string        `json:"name,omitzero"`
	Address string        `json:"address,omitzero"`
	Learner bool          `json:"learner,omitzero"`
	Force   bool          `json:"force,omitzero"`
	Timeout time.Duration `json:"timeout,omitzero"` // the default is ChangeTimeoutMax
}

// Changed is the response to a Change that has succeeded.
type Changed struct {
	Member diagnosis.ID `json:"member"`
}
