package loglines

import (
	"testing"
	"time"
)

func TestALineThatRepeatsIsLimitedAndCounted(t *testing.T) {
	var l Limiter
	now := time.Now()
	for i := range 100 {
		if ok, suppressed := l.Allow(now); ok != (i < linesPerWindow) || suppressed != 0 {
			t.Fatalf("line %d passed: %v, %d suppressed", i, ok, suppressed)
		}
	}
	if ok, suppressed := l.Allow(now.Add(window)); !ok || suppressed != 100-linesPerWindow {
		t.Errorf("first line of the next window passed: %v, %d suppressed", ok, suppressed)
	}
	if ok, suppressed := l.Allow(now.Add(window)); !ok || suppressed != 0 {
		t.Errorf("second line of the next window passed: %v, %d suppressed", ok, suppressed)
	}
}
