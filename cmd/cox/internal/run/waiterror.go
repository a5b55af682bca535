package run

import "errors"

// ErrWaitTimeout is the context's cause when --wait expires.
var ErrWaitTimeout = errors.New("wait timed out")

// A HeldError reports that another session holds the requested resource.
type HeldError struct {
	Path    string
	Text    string
	Holders string // empty if unknown
	Exit    int
}

func (e *HeldError) Error() string {
	text := e.Text + ": " + e.Path
	if e.Holders != "" {
		text += ": " + e.Holders
	}
	return text
}

// A WaitTimeoutError reports that a wait timed out, but no other holder is known.
type WaitTimeoutError struct {
	Path, Reason string
	Exit         int
}

func (e *WaitTimeoutError) Error() string {
	return ErrWaitTimeout.Error() + ": " + e.Path + ": " + e.Reason
}
