package main

import "errors"

// errWaitTimeout is the context's cause when --wait expires.
var errWaitTimeout = errors.New("wait timed out")

// A heldError reports that another session holds the requested resource.
type heldError struct {
	path    string
	text    string
	holders string // empty if unknown
	exit    int
}

func (e *heldError) Error() string {
	text := e.text + ": " + e.path
	if e.holders != "" {
		text += ": " + e.holders
	}
	return text
}

// A waitTimeoutError reports that a wait timed out, but no other holder is known.
type waitTimeoutError struct {
	path, reason string
	exit         int
}

func (e *waitTimeoutError) Error() string {
	return errWaitTimeout.Error() + ": " + e.path + ": " + e.reason
}
