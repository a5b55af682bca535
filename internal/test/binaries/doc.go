// Package binaries builds this module's commands for tests.
package binaries
