package settings

import "math"

// clientLimits has the settings for what one client may have of a server.
var clientLimits = group{"Each client", []Setting{
	clientLimit("max-client-connections", "10000", "how many connections a client may have; "+
		"0: any number, as in the next three",
		func(c *Server) *int { return &c.Config.MaxClientConnections }),
	clientLimit("max-client-streams", "20000", "how many calls it may have under way",
		func(c *Server) *int { return &c.Config.MaxClientStreams }),
	clientLimit("max-client-watches", "100000", "how many watches it may have",
		func(c *Server) *int { return &c.Config.MaxClientWatches }),
	clientLimit("max-client-request-rate", "200000", "how many calls it may make a second",
		func(c *Server) *int { return &c.Config.MaxClientRequestRate }),
	{"max-client-answer-bytes", "0", "how much of answers it may leave unread; 0: half of the memory that there is " +
		"for answers", kindBytes, nil, func(c *Server, v string) error {
		n, err := count(v, math.MaxInt64)
		c.Config.MaxClientAnswerBytes = int64(n)
		return err
	}},
}}

func clientLimit(name, value, usage string, to func(*Server) *int) Setting {
	return Setting{name, value, usage, kindNumber, nil, func(c *Server, v string) error {
		n, err := count(v, math.MaxInt32)
		if *to(c) = int(n); n == 0 {
			*to(c) = -1
		}
		return err
	}}
}
