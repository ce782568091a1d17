package loader

import (
	"fmt"
	"log/slog"
)

// logLevels maps etcd's level names to log levels. Those above error also log errors.
var logLevels = map[string]slog.Level{
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	"warning": slog.LevelWarn, "dpanic": slog.LevelError, "panic": slog.LevelError, "fatal": slog.LevelError,
}

// ParseLogLevel parses a value of --log-level.
func ParseLogLevel(name string) (slog.Level, error) {
	level, ok := logLevels[name]
	if !ok {
		return 0, fmt.Errorf("is not a log level: choose debug, info, warn or error")
	}
	return level, nil
}
