package loader

import "github.com/balsa-raft/balsa/internal/server/memberdir"

// Package starter joins the steps of a load, and imports this one. The external test package sets these from there.
var (
	Load  func(Input) (*Server, []string, error)
	Check func(Input) Report
)

func load(in Input) *Draft { return loadWith(in, (*Draft).checkTogether) }

func loadWith(in Input, compare func(*Draft)) *Draft {
	r := Parse(in)
	r.complete(memberdir.Locate(r.Search), compare)
	return r
}
