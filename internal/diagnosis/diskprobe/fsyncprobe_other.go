//go:build !linux

package diskprobe

import "time"

func timeFsyncs(string, int, func(time.Duration)) {}
