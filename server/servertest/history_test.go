package servertest_test

import (
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

// A node is often made first, and gets its list right after. Whoever may not read it now does not learn from the history of the servers
// what it has held before: neither as a list of that time nor from a watch that begins there.
func TestAListAlsoProtectsWhatWasThereBeforeIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, root := withUsers(t, 1, map[string]string{"bob": ""})
		bob := cluster.Client(t, as("bob"))
		live, err := bob.AddWatch(ctx, "/", client.Recursive(), client.WithNode(), client.SkipUnreadable())
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{"/at-once", "/kept", "/deleted"} {
			created(t, root, path+"-before", "")
			begin := root.LastZxid()
			private := client.SetACLOp(path, access.Creator())
			if path == "/at-once" {
				if _, err := root.Multi(ctx, client.CreateOp(path, []byte("secret")), private); err != nil {
					t.Fatal(err)
				}
			} else {
				created(t, root, path, "secret")
				for e := range live.C() { // it is open yet
					if e.Path == path {
						break
					}
				}
				must(t, list(ctx, root, path, access.Creator()))
			}
			then := root.LastZxid()
			must(t, set(ctx, root, path, "another secret"))
			if path == "/deleted" {
				must(t, root.Delete(ctx, path))
			}
			past, err := bob.ListPage(ctx, "/", "", 0, client.AsOf(then), client.WithData())
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range past.Entries {
				if e.Path == path {
					t.Errorf("a list of the time before shows %s with %q", path, e.Data)
				}
			}
			late, err := bob.AddWatch(ctx, "/", client.Recursive(), client.WithNode(), client.Since(begin), client.SkipUnreadable())
			if err != nil {
				t.Fatal(err)
			}
			created(t, root, path+"-after", "")
			for _, w := range []*client.PersistentWatch{late, live} {
				for e := range w.C() {
					if e.Path == path {
						t.Errorf("an event %v of %s with %q", e.Type, path, e.Data)
					}
					if e.Path == path+"-after" {
						break
					}
				}
			}
			late.Close()
		}
	})
}
