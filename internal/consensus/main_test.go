package consensus

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// After all tests no goroutine of this package may be left.
func TestMain(m *testing.M) {
	testkit.ParallelAtLeast(4) // most wait for elections
	goleak.VerifyTestMain(m)
}
