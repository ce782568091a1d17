package settings

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/server"
)

// authentication has the settings for how users prove who they are.
var authentication = group{"Users", []Setting{
	{"auth-token", "", "how clients' tokens are signed: simple, with a key of the cluster (default), or with " +
		"keys from files, as in jwt,sign-method=RS256,priv-key=FILE", kindText, nil, applyAuthToken},
	{"auth-token-ttl", "", "for how long a simple token counts after it was used (default: 5m)", kindSeconds, nil,
		applyTokenTTL},
	{"bcrypt-cost", "", "how much work it is to check a password, from 4 to 31 (default: 10); one more is twice that",
		kindNumber, nil, applyBcryptCost},
}}

var kindSeconds = kind{"seconds", "a time; without a unit in seconds",
	func(v string) (string, error) {
		if v == "" {
			return "", nil
		}
		return parseTime(v, time.Second)
	}}

func applyTokenTTL(c *Server, v string) (err error) {
	if v != "" {
		c.Config.AuthTokenTTL, err = time.ParseDuration(v)
	}
	return err
}

func applyAuthToken(c *Server, v string) error {
	c.Config.AuthToken = unquoted(v)
	return server.CheckAuthToken(c.Config.AuthToken)
}

func applyBcryptCost(c *Server, v string) error {
	if v == "" {
		return nil
	}
	n, err := count(v, 1<<10)
	if err != nil {
		return err
	}
	if c.Config.BcryptCost = int(n); int(n) < server.BcryptCostMin || int(n) > server.BcryptCostMax {
		c.Config.BcryptCost = 0
		c.notes = append(c.notes, fmt.Sprintf("--bcrypt-cost %d is not between %d and %d: 10 is used, as in etcd", n,
			server.BcryptCostMin, server.BcryptCostMax))
	}
	return nil
}
