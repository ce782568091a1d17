package offline

import "github.com/balsa-raft/balsa/internal/server/platform"

// Env is what the logic of a command needs of the program that runs it.
type Env struct {
	// Program is the program's name, for errors that advise a command.
	Program string
	// Host has the network, which the drills simulate.
	Host platform.Env
	// Warnf reports at once what does not stop the command.
	Warnf    func(format string, args ...any)
	Progress Progress
}

// Progress shows how far a long step is. It may skip updates.
type Progress interface {
	// Step has a total of zero while that is unknown.
	Step(name string, done, total int64)
	Update(text func() string)
	// Clear is called at the end of a step, by the goroutine that has reported it.
	Clear()
}
