package host

// revertLink implements revert.Host. The transport's handshakes call it.
type revertLink struct{ host *Host }

func (l revertLink) Identity() Identity { return l.host.Identity() }
func (l revertLink) Halt(err error)     { l.host.halt("stopped this member permanently", err) }
