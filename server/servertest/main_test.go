package servertest_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/coxswain-io/coxswain/internal/test/together"
)

// TestMain checks that servers and clients that were closed leave no goroutine behind.
func TestMain(m *testing.M) {
	together.AtLeast(4)
	goleak.VerifyTestMain(m)
}
