//go:build spin

package state

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/spin"
)

func TestModelIsSafe(t *testing.T) { spin.WantSafe(t, "uploads.pml", "#define WITHOUT 0") }

func TestModelNeedsEachRule(t *testing.T) {
	for _, rule := range []string{"NUMBER", "PART_SIZE", "SUFFIX", "RESUME_SIZE", "SAME_USER", "CONFIRM", "NEEDS_UPLOAD", "KEEPS_SEQUENCE"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			spin.WantViolation(t, "uploads.pml", "#define WITHOUT "+rule)
		})
	}
}
