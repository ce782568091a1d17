package node

type (
	Node[C any] struct{ state C }
	Config      struct{ Dir string }
	Options     struct{ Level Level }
	Level       int
	Report      struct{ Counts []Count }
	Count       int
)

const High Level = 1

func (*Node[C]) Tag() Count
