package parse

import "github.com/coxswain-io/coxswain/client"

// An OperationError reports that the server rejected one operation of a transaction.
type OperationError struct {
	Cause     *client.Error
	Operation string // the operation's number and text
}

func (e *OperationError) Error() string { return e.Cause.Error() }

func (e *OperationError) Unwrap() error { return e.Cause }
