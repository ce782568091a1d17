package loader

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// authentication has the token and password settings.
var authentication = group{"Authentication", []Setting{
	newSetting("auth-token", "",
		"token type: simple (default), signed with a cluster key, or jwt with key files, such as "+
			"jwt,sign-method=RS256,priv-key=FILE", kindUnquoted, nil, applyAuthToken).
		overridableIf(override.keepsTokenType),
	newSetting("auth-token-ttl", "",
		"lifetime of a simple token after its last use (default: "+inLargestUnit(settings.DefaultAuthTokenTTL)+")",
		kindSeconds, nil, applyTokenTTL).overridableIf(override.shortensTokenTTL),
	newSetting("bcrypt-cost", "",
		fmt.Sprintf("bcrypt cost of password hashes, from %d to %d (default: %d); each step doubles the work",
			settings.BcryptCostMin, settings.BcryptCostMax, settings.DefaultBcryptCost),
		kindNumber, nil, applyBcryptCost).overridableIf(override.raisesBcryptCost),
	newSetting("auth-open-calls", "",
		"calls that need no login, as in etcd before 3.6.9, such as MemberList,LeaseKeepAlive "+
			"for Patroni (default: none)", kindList, nil, applyOpenCalls),
}}

var kindSeconds = kind{"seconds", "duration (seconds without a unit)",
	func(v string) (string, error) {
		if v == "" {
			return "", nil
		}
		if n, err := strconv.ParseUint(v, 10, 64); err == nil { // a number meant as "forever" would overflow
			v = strconv.FormatUint(min(n, math.MaxUint32), 10)
		}
		return parseTime(v, time.Second)
	}}

// applyOpenCalls leaves the list nil only without a value: "balsa migrate check" takes "none" for a decision.
func applyOpenCalls(c *Server, v string) error {
	c.AuthOpenCalls = items(v)
	if v == "none" {
		c.AuthOpenCalls = []string{}
	}
	return etcdapi.CheckOpenCalls(c.AuthOpenCalls)
}

func applyTokenTTL(c *Server, v string) (err error) {
	if v != "" {
		c.AuthTokenTTL, err = time.ParseDuration(v)
	}
	return err
}

func applyAuthToken(c *Server, v string) error {
	c.AuthToken = v
	return checkAuthToken(c.AuthToken)
}

func applyBcryptCost(c *Server, v string) error {
	if v == "" {
		return nil
	}
	n, err := count(v, math.MaxUint64)
	if err != nil {
		return err
	}
	if c.BcryptCost = int(n); n < uint64(settings.BcryptCostMin) || n > uint64(settings.BcryptCostMax) {
		c.BcryptCost = 0
		c.notes = append(c.notes, fmt.Sprintf("--bcrypt-cost %d is not between %d and %d: using %d, as etcd does", n,
			settings.BcryptCostMin, settings.BcryptCostMax, settings.DefaultBcryptCost))
	}
	return nil
}
