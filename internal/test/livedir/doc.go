// Package livedir copies directories that a running server may change.
package livedir
