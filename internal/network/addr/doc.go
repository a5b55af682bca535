// Package addr parses HOST:PORT addresses and lists of them, tolerating the ways in which people
// type and paste them. It does not resolve host names.
package addr
