package queueitem

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
	"github.com/coxswain-io/coxswain/wire"
)

// A full cluster records no rejection under a key, unlike a full quota.
func TestFinishIsRepeatableAfterAFallbackInAFullCluster(t *testing.T) {
	claim := Claim{Item: "/q/items/500-0000000001", Lost: errors.New("lost"), Warn: func(string, error) {}}
	var appliedKey string
	claim.End = func(ctx context.Context, ops []client.Op) error {
		switch id, _ := writekey.Of(ctx); {
		case id.Key == appliedKey:
		case appliedKey != "":
			return claim.Lost
		case len(ops) > 1:
			return &client.Error{Code: wire.CodeNoSpace}
		default:
			appliedKey = id.Key
		}
		return nil
	}
	for i, c := range []struct {
		key  string
		want error
	}{{"k", nil}, {"k", nil}, {"other", claim.Lost}} {
		if err := claim.Finish(client.WithIdempotencyKey(t.Context(), c.key), nil, time.Minute, nil); err != c.want {
			t.Errorf("request %d: got %v, want %v", i, err, c.want)
		}
	}
}
