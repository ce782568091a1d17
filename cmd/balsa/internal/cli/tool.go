package cli

import (
	"encoding/json"
	"time"
)

// The tools of etcd that the binary can stand in for: see package etcdtool.
const (
	Etcdctl = "etcdctl"
	Etcdutl = "etcdutl"
)

// ToolError is an error as etcdctl or etcdutl reports it.
type ToolError struct {
	Code int
	Text string // follows "Error: "; empty: the command has already reported the failure
	// Detail is Balsa's own error, with the cause and advice. It is logged, and may be nil.
	Detail error
}

func (e *ToolError) Error() string { return e.Text }

// ToolLog writes a line in the log format of etcd's client, which scripts already skip. detail may be nil.
func (a *App) ToolLog(level, message string, detail error) {
	line := struct {
		Level   string    `json:"level"`
		Time    time.Time `json:"ts"`
		Message string    `json:"msg"`
		Error   string    `json:"error,omitempty"`
	}{Level: level, Time: time.Now(), Message: message}
	if detail != nil {
		line.Error = detail.Error()
	}
	_ = json.NewEncoder(a.Stderr).Encode(line) // there is nowhere to report a failure
}
