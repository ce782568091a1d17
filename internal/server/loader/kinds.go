package loader

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
)

// kind is the syntax of a setting's value. Flags, the environment and the file share parse, so a value that is valid in
// one is valid in all.
type kind struct {
	name string // the placeholder in the help; a "bool" has none
	doc  string // its name in the reference
	// parse returns the canonical form that apply expects.
	parse func(string) (string, error)
}

var (
	// Text is taken verbatim. Stripping quotes from a name or a path would change the data directory of an existing
	// server: see checkText.
	kindText          = kind{"string", "text", func(v string) (string, error) { return v, nil }}
	kindUnquoted      = kind{"string", "text", func(v string) (string, error) { return unquoted(v), nil }}
	kindWord          = kind{"string", "keyword", parseWord}
	kindList          = kind{"list", "list", parseList}
	kindURLs          = kind{"urls", "list of URLs", parseList}
	kindBool          = kind{"bool", "boolean", ParseBool}
	kindNumber        = kind{"n", "number", ParseNumber}
	kindBytes         = kind{"bytes", "size", parseBytes}
	kindSizeOrPercent = kind{"bytes", "size or percentage", parseSizeOrPercent}
	kindMilliseconds  = kind{"ms", "duration (milliseconds without a unit)", parseMilliseconds}
	kindDuration      = kind{"duration", "duration", parseDuration}
)

func parseWord(v string) (string, error)         { return strings.ToLower(unquoted(v)), nil }
func parseMilliseconds(v string) (string, error) { return parseTime(v, time.Millisecond) }

// parseDuration takes a negative duration as 0, which disables a feature or selects its default, as in etcd.
func parseDuration(v string) (string, error) {
	v, _ = ParseNumber(v)
	_, err := time.ParseDuration(v)
	if n, _ := strconv.ParseInt(v, 10, 64); n < 0 || err == nil && strings.HasPrefix(v, "-") {
		return "0s", nil
	}
	return parseTime(v, time.Nanosecond)
}

// unquoted strips spaces and quotes around a value. Tools that read an environment file without a shell leave them in.
func unquoted(v string) string {
	v = strings.TrimSpace(v)
	if len(v) >= 2 && (v[0] == '"' || v[0] == '\'') && strings.IndexByte(v[1:], v[0]) == len(v)-2 {
		return strings.TrimSpace(v[1 : len(v)-1])
	}
	return v
}

// parseList accepts spaces around the items and a trailing comma, because templates produce them.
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

// ParseNumber also accepts 1.6e+07 and 16000000.0, as Helm and other templates write large numbers, and Go's 1_000,
// +1, 0x10, 0o20 and 0b1, as etcd does. A leading zero alone does not mean octal.
func ParseNumber(v string) (string, error) {
	v = strings.TrimSuffix(unquoted(v), ".0")
	if n, ok := new(big.Int).SetString(v, 10); ok {
		return n.String(), nil
	}
	if n, ok := new(big.Int).SetString(v, 0); ok {
		return n.String(), nil
	}
	if !strings.ContainsAny(v, "eE") || len(v) > 24 {
		return v, nil // apply rejects a number that is too large
	}
	if f, _, err := big.ParseFloat(v, 10, 128, big.ToNearestEven); err == nil && f.IsInt() && f.MantExp(nil) < 128 {
		return f.Text('f', 0), nil
	}
	return v, nil
}

// size matches a number with or without a unit. A decimal point without a unit, such as 1.500, is ambiguous and does
// not match.
var size = lazyregexp.New(`^([0-9]+|[0-9]+\.[0-9]+ ?[A-Za-z]+|[0-9]+ ?[A-Za-z]+)$`)

func parseBytes(v string) (string, error) {
	v, _ = ParseNumber(v)
	number, isNegative := strings.CutPrefix(v, "-")
	if _, err := strconv.ParseUint(number, 10, 64); err == nil {
		return v, nil
	}
	n, err := humanize.ParseBytes(number)
	if err != nil || isNegative || !size().MatchString(number) {
		return "", errors.New("is not a size: use a number of bytes, or a unit such as 8GB or 2GiB")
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
		return "", errors.New("is not a size: use a unit such as 2GiB, or a percentage such as 50%")
	}
	return n, nil
}

// errNoUnit is the error for a number that is too small to be meant as nanoseconds.
var errNoUnit = errors.New("has no unit")

// parseTime parses a duration. A bare number is in the given unit, the one that etcd's files use. A positive result
// below a millisecond is usually a mistake, and is rejected.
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
		return "", errors.New("is not a duration: use milliseconds, or a unit such as 100ms or 2s")
	case err != nil || d < 0:
		return "", errors.New("is not a duration: use a unit, such as 5s or 2h")
	case d > 0 && d < time.Millisecond && strconv.FormatInt(n, 10) == v:
		return "", fmt.Errorf("%w and would mean %v: use %ds or %dms", errNoUnit, d, n, n)
	case d > 0 && d < time.Millisecond && unit != time.Nanosecond:
		return "", fmt.Errorf("is less than a millisecond: use a longer duration, such as 100ms or 5s")
	}
	return d.String(), nil
}
