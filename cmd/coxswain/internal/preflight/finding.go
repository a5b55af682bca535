package preflight

import "fmt"

// Result is the severity of a finding.
type Result string

// With a Problem, the server does not start, soon fails, or lacks a configured feature. With a
// Warning it runs, but something should be fixed.
const (
	OK      Result = "ok"
	Warning Result = "warning"
	Problem Result = "problem"
)

// A Finding is the outcome of one check.
type Finding struct {
	Subject string `json:"subject"`
	Result  Result `json:"result"`
	Text    string `json:"text"`
}

// New returns a finding with a formatted text.
func New(subject string, result Result, format string, args ...any) Finding {
	return Finding{subject, result, fmt.Sprintf(format, args...)}
}
