package main

import "github.com/coxswain-io/coxswain/client"

// An operationError reports that the server rejected one operation of a transaction.
type operationError struct {
	cause     *client.Error
	operation string // the operation's number and text
}

func (e *operationError) Error() string { return e.cause.Error() }

func (e *operationError) Unwrap() error { return e.cause }
