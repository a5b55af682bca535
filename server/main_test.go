package server

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/coxswain-io/coxswain/internal/test/together"
)

// TestMain checks that a server that was closed leaves no goroutine behind.
func TestMain(m *testing.M) {
	together.AtLeast(4)
	goleak.VerifyTestMain(m)
}
