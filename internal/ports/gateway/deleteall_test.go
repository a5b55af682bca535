package gateway_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestDeleteTreeOfAnySize(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s, c := sites[0], cluster.Client(t)
		// Each copy doubles the tree, to 65,536 nodes below a single child of /big.
		fill := func() {
			_, _, err := c.Create(t.Context(), "/big/only", nil, client.Parents())
			for i := range 16 {
				_, _, copyErr := c.CopyTree(t.Context(), "/big/only", "/copy")
				_, _, backErr := c.CopyTree(t.Context(), "/copy", fmt.Sprint("/big/only/", i))
				_, deleteErr := c.DeleteTree(t.Context(), "/copy")
				err = errors.Join(err, copyErr, backErr, deleteErr)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		fill()
		if _, err := c.DeleteTree(t.Context(), "/big"); !errors.Is(err, client.ErrTooMany) {
			t.Fatalf("atomic delete: %v", err)
		}
		const request = "DELETE /v1/nodes/big?recursive=true&batches=true"
		s.run(t, []step{
			{"DELETE /v1/nodes/big?batches=true", "", "", 400, "needs recursive"},
			{request, "", "Idempotency-Key: k", 400, "several transactions"},
			{request, "", "", 200, `"deleted":65537`},
			{request, "", "", 404, "NoNode"},
		})
		fill()
		if n, err := c.DeleteAll(t.Context(), "/big"); n != 65537 || err != nil {
			t.Errorf("DeleteAll deleted %d nodes: %v", n, err)
		}
		if _, err := c.DeleteAll(t.Context(), "/big"); !errors.Is(err, client.ErrNoNode) {
			t.Errorf("DeleteAll of an absent node: %v", err)
		}
	})
}
