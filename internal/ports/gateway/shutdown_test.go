package gateway_test

import (
	"context"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestCloseWithoutQuorumMeetsDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 3)
		s := sites[0]
		s.expect(t, 201, "PUT /v1/services/web/a", `{"address":"127.0.0.1:80","check":{"ttl":"1m"}}`, s.open(t, "?ttl=10m"))
		for _, stream := range []string{"/v1/watch/x", "/v1/changes?paths=/x", "/v1/elections/x?follow=true"} {
			s.follow(t, stream)
		}
		cluster.Kill(1)
		cluster.Kill(2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := s.Close(ctx)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("Close took %v with a deadline of 1s: %v", took, err)
		}
	})
}
