package gateway

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

func TestSchemaChecksWaitOnlyForTheirNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks schemaChecks
		finish, pass := make(chan struct{}), func() error { return nil }
		go checks.runner("heavy")(context.Background(), func() error { <-finish; return nil })
		synctest.Wait()
		start := time.Now()
		if err := checks.runner("light")(t.Context(), pass); err != nil || time.Since(start) > 0 {
			t.Errorf("another namespace: %v after %v", err, time.Since(start))
		}
		err := checks.runner("heavy")(t.Context(), pass)
		if p, ok := errors.AsType[*problem.Problem](err); !ok || p.Status != http.StatusTooManyRequests {
			t.Errorf("a second check in the namespace: %v", err)
		}
		close(finish)
		if err := checks.runner("heavy")(t.Context(), pass); err != nil {
			t.Error(err)
		}
	})
}
