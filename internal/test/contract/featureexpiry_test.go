package contract

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func expiryWhileIdle(t *trial) string {
	p := t.start()
	p.send("lock /$N")
	p.await("^holding")
	session := t.owner("/$N")
	p.interrupt()
	t.eventually("the release", func() bool { return t.owner("/$N") == 0 })
	p.do("create /$N-idle x") // the client has seen the release's response
	t.ok("kill", t.operator.KillSession(t.ctx, session))
	t.eventually("a write to succeed", func() bool { return p.try("create /$N-later x") == "ok" })
	p.send("& lock /$N")
	return p.next("^holding")
}

func loseLock(t *trial) (p *program, outcome string) {
	p = t.start()
	p.send("& lock /$N")
	p.await("^holding")
	t.expire("/$N")
	return p, p.next("^ended (ok|error)")
}

func expiryWhileLocked(t *trial) string {
	_, outcome := loseLock(t)
	return outcome
}

func writeAfterLostLock(t *trial) string {
	p, _ := loseLock(t)
	return p.try("create /$N-after x")
}

const instance = "/services/$N/a"

func awaitInstance(t *trial) string {
	t.eventually("the instance's return", func() bool { return t.owner(instance) != 0 })
	return "registered"
}

func expiryWhileRegistered(t *trial) string {
	p := t.start()
	p.send("& register $N host:80")
	p.await("^registered")
	t.expire(instance)
	return awaitInstance(t)
}

// takeOver kills the session that owns path, and creates the node in the operator's session before
// the program can react.
func takeOver(t *trial, link *link, path string) {
	data, repair := t.data(path), link.silent()
	t.expire(path)
	t.create(path, data, client.Ephemeral())
	repair()
}

func instanceTaken(t *trial) string {
	link := t.throughLink()
	p := t.start()
	p.send("& register $N host:80")
	p.await("^registered")
	takeOver(t, link, instance)
	t.eventually("a write to succeed", func() bool { return p.try("create /$N x") == "ok" })
	t.ok("delete", t.operator.Delete(t.ctx, t.expand(instance)))
	return awaitInstance(t)
}

func nodeTaken(t *trial) string {
	link := t.throughLink()
	p := t.start()
	p.do("register-node /$N")
	takeOver(t, link, "/$N")
	// The first write may fail just because it was sent in the old session.
	p.try("create /$N-first x")
	if t.data("/$N-first") != "absent" {
		return "applied"
	}
	return p.try("create /$N-second x")
}

func expiryWhileWorking(t *trial) string {
	p := t.start()
	p.do("enqueue /$N slow")
	p.send("& consume /$N")
	p.await("^job slow 1")
	t.expire("/$N")
	return p.next("^job slow 2")
}

// handlersTogether runs twelve handlers that resume at the same moment, and then each block for a
// second. One after another, they take longer than the session timeout.
func handlersTogether(t *trial) string {
	queue := recipes.NewQueue(t.operator, t.expand("/$N"))
	for range 12 {
		_, err := queue.Put(t.ctx, nil)
		t.ok("put", err)
	}
	t.env["TTL"] = "10"
	t.start().send("& consume-together /$N")
	t.eventually("an empty queue", func() bool {
		n, err := queue.Len(t.ctx)
		t.ok("count", err)
		return n == 0
	})
	for _, err := range queue.Failed(t.ctx) {
		t.ok("list", err)
		return "failed"
	}
	return "done"
}
