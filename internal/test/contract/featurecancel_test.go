package contract

// abandonedWrite cancels a write that a silent link has lost, and then repairs the link.
func abandonedWrite(t *trial) string {
	link := t.throughLink()
	p := t.start()
	p.do("create /$N first")
	repair := link.silent()
	p.send("create /$N/abandoned x")
	p.await("^started")
	t.eventually("the write to be sent", link.swallowed.Load)
	p.interrupt()
	repair()
	p.do("create /$N/later x")
	if t.data("/$N/abandoned") != "absent" {
		return "applied"
	}
	return "not applied"
}

func cancelledHold(t *trial) string {
	p := t.start()
	p.send("lock /$N")
	p.await("^holding")
	p.interrupt()
	t.eventually("the release", func() bool { return t.owner("/$N") == 0 })
	return "released"
}

func closeAfterSignal(t *trial) string {
	p := t.start()
	p.send("register $N host:80")
	p.await("^registered")
	p.terminate()
	t.eventually("the instance's removal", func() bool { return t.owner("/services/$N") == 0 })
	return "removed"
}
