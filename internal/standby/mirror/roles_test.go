package mirror

import (
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

func TestStandbyCopiesContainerRoles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.start(t)
		create(t, p.from, root+"/parent/child", client.ContainerParents())
		create(t, p.from, root+"/explicit", client.Container())
		create(t, p.from, root+"/explicit/child")
		want := map[string]client.Kind{root + "/parent": client.KindPersistent, root + "/explicit": client.KindContainer}
		for path := range want {
			_, err := p.from.Set(t.Context(), path, []byte("data"))
			must(t, err)
		}
		awaitNode(t, p.to, create(t, p.from, root+"/last"), true)
		for path, kind := range want {
			if stat, _, err := p.to.Exists(t.Context(), path); err != nil || stat.Kind != kind {
				t.Errorf("%s is %v, want %v: %v", path, stat.Kind, kind, err)
			}
		}
	})
}
