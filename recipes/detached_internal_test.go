package recipes

import (
	"context"
	"testing"
)

func TestReleaseKeepsConcurrentCancellation(t *testing.T) {
	own, end := context.WithCancelCause(t.Context())
	release, stop := contextForRelease(own, end)
	defer stop()
	if release.Err() != nil {
		t.Error("a release with the hold's own context has no time")
	}

	caller, cancel := context.WithCancel(t.Context())
	release, stop = contextForRelease(caller, func(error) { cancel() })
	defer stop()
	if release.Err() == nil {
		t.Error("the caller's cancellation is ignored")
	}
}
