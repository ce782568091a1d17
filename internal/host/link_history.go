package host

// historyLink implements history.Host. The transport's handshakes call it.
type historyLink struct{ host *Host }

func (l historyLink) Identity() Identity { return l.host.Identity() }
func (l historyLink) Halt(err error)     { l.host.halt("stopped this member permanently", err) }
