package contract

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/recipes"
)

// rejection matches the error or warning with which any client reports an unreadable node.
const rejection = `(?i)rejected|NoAuth|not authorized|may not|permission`

var readable = access.List{{Perms: access.Read, ID: access.ID{Scheme: "user", Name: Confined}}}

// readThroughACLs moves the trial out of the namespace, where ACLs have no effect. Its program can
// then read what the operator creates, until the node is hidden.
func (t *trial) readThroughACLs() {
	t.operator = operator.Protected(readable)
	t.env["COX_NAMESPACE"], t.env["COX_TOKEN_FILE"] = "", t.tokenFile(Confined)
}

func (t *trial) setACL(path string, list access.List) {
	_, err := operator.SetACL(t.ctx, t.expand(path), list)
	t.ok("set the ACL of "+path, err)
}

func (t *trial) hide(path string) {
	t.setACL(path, nil)
	t.set(path, t.data(path)) // a new ACL alone causes no event
}

// catchesUp runs a command that prints "old", and hides path. Once the program has noticed, it
// calls change and reveals path, after which the command should print "new".
func catchesUp(t *trial, command, path string, change func()) string {
	p := t.start()
	p.send("& " + command)
	p.await(`\bold\b`)
	if t.outage == nil {
		t.hide(path)
	} else {
		repair := t.outage.silent()
		t.hide(path)
		t.eventually("the event to be lost", t.outage.swallowed.Load)
		repair()
	}
	if p.next(rejection) == "ended" {
		return "ended"
	}
	change()
	t.setACL(path, readable)
	return p.next(`\bnew\b`)
}

// duringOutage returns a variant of a scenario in which the node is hidden during an outage. The
// server then rejects the new watch, rather than reporting the error on the open one.
func duringOutage(scenario func(*trial) string) func(*trial) string {
	return func(t *trial) string {
		t.outage = t.throughLink()
		return scenario(t)
	}
}

func unreadableCache(t *trial) string {
	t.readThroughACLs()
	t.create("/$N", "old")
	t.create("/$N/draft", "")
	return catchesUp(t, "cache /$N", "/$N/draft", func() { t.set("/$N", "new") })
}

func readRejectedCache(t *trial) string {
	t.readThroughACLs()
	t.create("/$N", "old")
	t.create("/$N/draft", "")
	p := t.start()
	p.send("& cache /$N")
	p.await("^value old")
	t.hide("/$N/draft")
	return p.next("^(value old; )?rejected")
}

func unreadableService(t *trial) string {
	t.readThroughACLs()
	register := func(address string) {
		instance, err := recipes.NewRegistry(t.operator, "/services").Register(t.ctx, recipes.Service{Name: t.name, Address: address})
		t.ok("register", err)
		t.Cleanup(func() { _ = instance.Close(t.ctx) }) // otherwise it leaves with the operator
	}
	register("old:80")
	return catchesUp(t, "watch-instances $N", "/services/$N", func() { register("new:80") })
}

func unreadableConfig(t *trial) string {
	t.readThroughACLs()
	t.create("/$N", "") // a watch reports a hidden change only if it may read the parent
	set := func(value string) {
		_, err := recipes.NewConfig[string](t.operator, t.expand("/$N/config")).Set(t.ctx, value)
		t.ok("set", err)
	}
	set("old")
	return catchesUp(t, "watch-config /$N/config", "/$N/config", func() { set("new") })
}
