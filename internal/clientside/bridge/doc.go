// Package bridge gives package plumbing access to a few unexported parts of package client, so that
// the client need not export them to applications.
package bridge
