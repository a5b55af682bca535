package mirror

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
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

func TestMirrorReportsWhatLevel15StandbyLacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := servertest.StartVirtual(t, 1)
		target := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HoldLevel = true })
		path := create(t, source.Client(t), root+"/parent/child", client.ContainerParents())
		start(t, sideOf(configOf(source)), sideOf(configOf(target))).await(t, "level: the standby has feature level 15 and its source 16")
		awaitNode(t, target.Client(t), path, true)
	})
}

// The standby has the semaphore from before its raise, and gets later changes to it.
func TestLevel15StandbyKeepsProvisionalNodesPersistent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := servertest.StartVirtual(t, 1)
		target := servertest.StartVirtual(t, 1, func(c *server.Config) { c.HoldLevel = true })
		from, to := source.Client(t), target.Client(t)
		create(t, from, root)
		start(t, sideOf(configOf(source)), sideOf(configOf(target)))
		for _, path := range []string{root + "/before", root + "/after"} {
			awaitNode(t, to, create(t, from, path+"/child", client.Parents(), client.Provisional()), true)
			must(t, target.Server(0).RaiseLevel(t.Context(), 16))
		}
		_, err := from.Set(t.Context(), root+"/before", nil)
		must(t, err)
		awaitNode(t, to, create(t, from, root+"/last"), true)
		for path, kind := range map[string]client.Kind{root + "/before": client.KindPersistent, root + "/after": client.KindContainer} {
			if stat, _, err := to.Exists(t.Context(), path); err != nil || stat.Kind != kind || stat.NumChildren != 1 {
				t.Errorf("%s is %+v, want %v with its child: %v", path, stat, kind, err)
			}
		}
	})
}

func TestStandbyThatWasRaisedFirstKeepsParentWhoseACLIsSet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		held := func(c *server.Config) { c.HoldLevel = true }
		source, target := servertest.StartVirtual(t, 1, held), servertest.StartVirtual(t, 1, held)
		from, to := source.Client(t), target.Client(t)
		create(t, from, root)
		start(t, sideOf(configOf(source)), sideOf(configOf(target)))
		awaitNode(t, to, create(t, from, root+"/parent/child", client.ContainerParents()), true)
		must(t, target.Server(0).RaiseLevel(t.Context(), 16))
		acl, err := access.ParseList("world:anyone:cdrw")
		must(t, err)
		_, err = from.Multi(t.Context(), client.SetACLOp(root+"/parent", acl))
		must(t, err)
		awaitNode(t, to, create(t, from, root+"/last"), true)
		if stat, _, err := to.Exists(t.Context(), root+"/parent"); err != nil || stat.Kind != client.KindPersistent {
			t.Errorf("the parent is %v, want it to stay: %v", stat.Kind, err)
		}
	})
}
