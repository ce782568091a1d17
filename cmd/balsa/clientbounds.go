package main

import "math"

// clientBounds has the settings for what one client may have of a server.
var clientBounds = group{"Each client", []setting{
	clientBound("max-client-connections", "10000", "how many connections a client may have; "+
		"0: any number, as in the next three",
		func(c *serverSettings) *int { return &c.config.MaxClientConnections }),
	clientBound("max-client-streams", "20000", "how many calls it may have under way",
		func(c *serverSettings) *int { return &c.config.MaxClientStreams }),
	clientBound("max-client-watches", "100000", "how many watches it may have",
		func(c *serverSettings) *int { return &c.config.MaxClientWatches }),
	clientBound("max-client-request-rate", "200000", "how many calls it may make a second",
		func(c *serverSettings) *int { return &c.config.MaxClientRequestRate }),
	{"max-client-answer-bytes", "0", "how much of answers it may leave unread; 0: half of the memory that there is " +
		"for answers", kindBytes, nil, func(c *serverSettings, v string) error {
		n, err := count(v, math.MaxInt64)
		c.config.MaxClientAnswerBytes = int64(n)
		return err
	}},
}}

func clientBound(name, value, usage string, to func(*serverSettings) *int) setting {
	return setting{name, value, usage, kindNumber, nil, func(c *serverSettings, v string) error {
		n, err := count(v, math.MaxInt32)
		if *to(c) = int(n); n == 0 {
			*to(c) = -1
		}
		return err
	}}
}
