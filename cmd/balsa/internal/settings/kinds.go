package settings

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// kind says how the value of a setting is written. Flags, environment and file use the same parse, so a value that
// is right in a file is right on the command line.
type kind struct {
	name string // what the help shows in the place of a value; a "bool" needs none
	doc  string // what the manual says of it
	// parse returns the one spelling that apply understands.
	parse func(string) (string, error)
}

var (
	// A text is taken as it is. If quotes were removed from a name or a folder, the server would use another
	// folder than before.
	kindText          = kind{"string", "text", func(v string) (string, error) { return v, nil }}
	kindWord          = kind{"string", "a word", parseWord}
	kindList          = kind{"list", "a list, with commas between", parseList}
	kindURLs          = kind{"urls", "URLs, with commas between", parseList}
	kindBool          = kind{"bool", "true or false", ParseBool}
	kindNumber        = kind{"n", "a number", ParseNumber}
	kindBytes         = kind{"bytes", "a size", parseBytes}
	kindSizeOrPercent = kind{"bytes", "a size, or a share in percent", parseSizeOrPercent}
	kindMilliseconds  = kind{"ms", "a time; without a unit in milliseconds", parseMilliseconds}
	kindDuration      = kind{"duration", "a time with a unit", parseDuration}
)

func parseWord(v string) (string, error)         { return strings.ToLower(unquoted(v)), nil }
func parseMilliseconds(v string) (string, error) { return parseTime(v, time.Millisecond) }
func parseDuration(v string) (string, error)     { return parseTime(v, time.Nanosecond) }

// unquoted removes blanks and quotes around a value. Programs that read a file of variables without a shell leave
// them there.
func unquoted(v string) string {
	v = strings.TrimSpace(v)
	if len(v) >= 2 && (v[0] == '"' || v[0] == '\'') && strings.IndexByte(v[1:], v[0]) == len(v)-2 {
		return strings.TrimSpace(v[1 : len(v)-1])
	}
	return v
}

// parseList accepts blanks around the items and a comma at the end, because templates write them.
func parseList(v string) (string, error) {
	var items []string
	for item := range strings.SplitSeq(unquoted(v), ",") {
		if item = unquoted(item); item != "" {
			items = append(items, item)
		}
	}
	return strings.Join(items, ","), nil
}

func ParseBool(v string) (string, error) {
	switch strings.ToLower(unquoted(v)) {
	case "true", "t", "yes", "y", "on", "1":
		return "true", nil
	case "false", "f", "no", "n", "off", "0":
		return "false", nil
	}
	return "", errors.New("must be true or false")
}

// ParseNumber also accepts 1.6e+07 and 16000000.0, because Helm and other templates write large numbers in this
// way.
func ParseNumber(v string) (string, error) {
	v = strings.TrimSuffix(unquoted(v), ".0")
	if !strings.ContainsAny(v, "eE") || len(v) > 24 {
		return v, nil // apply says if the number is too large
	}
	if f, _, err := big.ParseFloat(v, 10, 128, big.ToNearestEven); err == nil && f.IsInt() && f.MantExp(nil) < 128 {
		return f.Text('f', 0), nil
	}
	return v, nil
}

// size matches a number with or without a unit. A number with a point and without a unit, such as 1.500, could
// mean two things, and does not match.
var size = regexp.MustCompile(`^([0-9]+|[0-9]+\.[0-9]+ ?[A-Za-z]+|[0-9]+ ?[A-Za-z]+)$`)

func parseBytes(v string) (string, error) {
	v, _ = ParseNumber(v)
	number, isNegative := strings.CutPrefix(v, "-")
	if _, err := strconv.ParseUint(number, 10, 64); err == nil {
		return v, nil
	}
	n, err := humanize.ParseBytes(number)
	if err != nil || isNegative || !size.MatchString(number) {
		return "", errors.New("is no size: write a number of bytes, or one with a unit as in 8GB or 2GiB")
	}
	return strconv.FormatUint(n, 10), nil
}

// parseSizeOrPercent accepts sizes, and 50%.
func parseSizeOrPercent(v string) (string, error) {
	if share, ok := strings.CutSuffix(unquoted(v), "%"); ok {
		return strings.TrimSpace(share) + "%", nil
	}
	n, err := parseBytes(v)
	if err != nil || strings.HasPrefix(n, "-") {
		return "", errors.New("is no size: write one with a unit as in 2GiB, or a share of the memory as in 50%")
	}
	return n, nil
}

// parseTime parses a time. A number without a unit counts in the given unit, which is the one of etcd's files. If
// the result is next to nothing, that is an error: it is seldom what was meant.
func parseTime(v string, unit time.Duration) (string, error) {
	v, _ = ParseNumber(v)
	n, err := strconv.ParseInt(v, 10, 64)
	d := time.Duration(n) * unit
	if err != nil {
		d, err = time.ParseDuration(strings.ToLower(strings.ReplaceAll(v, " ", "")))
	} else if int64(d/unit) != n {
		err = strconv.ErrRange
	}
	switch {
	case (err != nil || d < 0) && unit == time.Millisecond:
		return "", errors.New("is no time: write milliseconds, or a number with a unit as in 100ms or 2s")
	case err != nil || d < 0:
		return "", errors.New("is no time: write a number with a unit, as in 5s or 2h")
	case d > 0 && d < time.Millisecond && strconv.FormatInt(n, 10) == v:
		return "", fmt.Errorf("has no unit, and would be %v: write %ds or %dms", d, n, n)
	case d > 0 && d < time.Millisecond:
		return "", fmt.Errorf("is less than a millisecond: write a longer time, as in 100ms or 5s")
	}
	return d.String(), nil
}
