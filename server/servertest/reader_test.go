package servertest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/bridge"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestReaderLeavesIsolatedServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 3)
		leader := cluster.Leader()
		others := []int{(leader + 1) % 3, (leader + 2) % 3}
		dial := func(ctx context.Context, servers ...string) (*client.Client, error) {
			return client.Dial(bridge.WithReadOnly(ctx), client.Config{Servers: servers, DialContext: cluster.DialContext})
		}
		for _, i := range others {
			cluster.RefuseClients(i)
		}
		reader, err := dial(t.Context(), cluster.Addrs()...)
		wantError(t, err, nil)
		defer func() { wantError(t, reader.Close(t.Context()), nil) }()
		if s := reader.Session(); s.ID != 0 || s.Server != uint64(leader+1) {
			t.Fatalf("the reader has %+v", s)
		}
		for _, i := range others {
			cluster.AdmitClients(i)
		}
		cluster.Partition([]int{leader}, others)
		writer := cluster.Client(t, func(c *client.Config) { c.Servers = []string{cluster.Addrs()[others[0]]} })
		_, _, err = writer.Create(t.Context(), "/new", nil)
		wantError(t, err, nil)

		// This is less than the session timeout, after which a client leaves any stuck server.
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		_, err = reader.Get(ctx, "/new")
		wantError(t, err, nil)

		ctx, cancel = context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := dial(ctx, cluster.Addrs()[leader]); !errors.Is(err, client.ErrNoQuorum) {
			t.Errorf("connecting to the isolated server: %v", err)
		}
		cluster.Heal()
	})
}
