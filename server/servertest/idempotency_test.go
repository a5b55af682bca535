package servertest_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestIdempotencyKeyAcrossServers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 2)
		a, b := cluster.Client(t, on(cluster, 0)), cluster.Client(t, on(cluster, 1))
		keyed := func(key string) context.Context { return client.WithIdempotencyKey(t.Context(), key) }
		for _, c := range []*client.Client{a, b, a} {
			if sum, _, err := c.Incr(keyed("add"), "/n", 1, client.OrCreate()); sum != 1 || err != nil {
				t.Fatalf("Incr = %d, %v; want 1", sum, err)
			}
		}
		if _, _, err := a.Create(keyed("own"), "/e", nil, client.Ephemeral()); err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]error{
			"add": client.ErrKeyReused, "own": client.ErrKeyReused,
			"": client.ErrBadArguments, strings.Repeat("k", 256): client.ErrBadArguments,
		} {
			if _, _, err := b.Create(keyed(key), "/e", nil, client.Ephemeral()); !errors.Is(err, want) {
				t.Errorf("key %q: %v, want %v", key, err, want)
			}
		}

		var written client.Stat
		update := func(ctx context.Context) error {
			if _, err := a.Set(ctx, "/n", nil, client.IfVersion(99)); !errors.Is(err, client.ErrBadVersion) {
				return err
			}
			stat, err := a.Set(ctx, "/n", []byte("2"))
			written = stat
			return err
		}
		if earlier, err := a.Once(t.Context(), "update", nil, update); earlier != 0 || err != nil {
			t.Fatalf("first Once = %v, %v", earlier, err)
		}
		giveUp := func(context.Context) error { return client.ErrMismatch }
		for _, retry := range []func(context.Context) error{update, giveUp} {
			if earlier, err := b.Once(t.Context(), "update", nil, retry); earlier != written.Mzxid || err != nil {
				t.Errorf("repeated Once = %v, %v; want %v", earlier, err, written.Mzxid)
			}
			if _, err := b.Once(t.Context(), "update", []byte("other"), retry); !errors.Is(err, client.ErrKeyReused) {
				t.Errorf("Once with another request: %v", err)
			}
		}
		if err := b.Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
