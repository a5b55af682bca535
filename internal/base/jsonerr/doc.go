// Package jsonerr describes invalid JSON input in the same words with every Go version.
//
// Go 1.27 reimplemented encoding/json, which changed the text, offsets and field names of its
// errors. Users see those errors, so this package keeps them as Go 1.26 reports them.
package jsonerr
