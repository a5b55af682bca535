//go:build !unix

package command

import (
	"errors"
	"os"
)

// lockFile always fails on this platform. Without a lock, two commands could use the same shared
// session at once.
func lockFile(*os.File) (bool, error) {
	return false, errors.New("shared sessions need file locking, which this system does not support")
}
