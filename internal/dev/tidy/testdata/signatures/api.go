package balsa

import "github.com/balsa-raft/balsa/internal/node"

type (
	Node[C any] node.Node[C]
	Config      node.Config // want "Config gets Dir from an internal type"
	Options     = node.Options
	Level       = node.Level
	Report      = node.Report // want "Report names the internal type node.Count"
	Counts      []node.Count  // want "Counts names the internal type node.Count"
)

const High = node.High

var Total node.Count // want "Total names the internal type node.Count"

type Host struct {
	Groups map[string]*node.Node[int] // want "Host names the internal type node.Node"
	config node.Config
}

type Wrapper struct{ wrapped } // want "Wrapper gets Tag from an internal type"

type wrapped struct{ node.Node[int] }

func Open(Options) *Node[int]

func Reopen(func(node.Options)) // want "Reopen names the internal type node.Options"

func (*Node[C]) Count() node.Count // want "Node names the internal type node.Count"

func (*Node[C]) count() node.Count
