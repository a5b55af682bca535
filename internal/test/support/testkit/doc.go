// Package testkit holds the small helpers that tests share. It imports no server or client, and its
// waits work on real and virtual time.
package testkit
