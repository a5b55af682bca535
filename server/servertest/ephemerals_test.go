package servertest_test

import (
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// The nodes of another session are listed, without those that the client may not read.
func TestEphemeralsOfAnotherSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := withUsers(t, 1, map[string]string{"ann": ""})
		secret := client.WithACL(access.Creator())
		created(t, root, "/a/1", "", client.Ephemeral())
		created(t, root, "/a/2", "", client.Ephemeral(), secret)
		created(t, root, "/b", "", client.Ephemeral())
		id := root.Session().ID
		ann := cluster.Client(t, as("ann"))
		for _, c := range []struct {
			by     *client.Client
			prefix string
			want   []string
		}{{root, "/", []string{"/a/1", "/a/2", "/b"}}, {ann, "/", []string{"/a/1", "/b"}}, {ann, "/a", []string{"/a/1"}}} {
			if got, err := c.by.EphemeralsOf(t.Context(), id, c.prefix); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("below %s there are %q, %v; want %q", c.prefix, got, err, c.want)
			}
		}
		if got, err := ann.EphemeralsOf(t.Context(), ann.Session().ID, "/"); len(got) > 0 || err != nil {
			t.Errorf("a session without ephemeral nodes has %q, %v", got, err)
		}
	})
}
