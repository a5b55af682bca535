package server

import (
	"maps"
	"sync"
	"time"
)

// etcdRedirects remembers the clients whose resumed watches have not fit recently.
type etcdRedirects struct {
	mu   sync.Mutex
	runs map[etcdClaimant]rejectionRun
}

// rejectionRun is a series of rejections that are less than etcdResumeTime apart.
type rejectionRun struct{ first, last time.Time }

// record notes a rejection, and returns how long the client has been getting them.
func (r *etcdRedirects) record(client etcdClaimant) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	ended := func(_ etcdClaimant, run rejectionRun) bool { return now.Sub(run.last) >= etcdResumeTime }
	run := r.runs[client]
	if ended(client, run) {
		maps.DeleteFunc(r.runs, ended)
		run.first = now
	}
	if r.runs == nil {
		r.runs = map[etcdClaimant]rejectionRun{}
	}
	r.runs[client] = rejectionRun{run.first, now}
	return now.Sub(run.first)
}

// redirect reports whether c should try another server with a watch that does not fit. Clients do
// that without telling the application, so it stops after etcdResumeTime.
func (c *etcdClient) redirect() bool {
	conn := c.owner
	if conn.server.redirects.record(etcdClaimant{c.principal.Who().User, remoteAddr(c.addr())}) >= etcdResumeTime {
		return false
	}
	select {
	case <-time.After(redirectDelay):
	case <-conn.closing.Done():
	}
	// Behind a load balancer, only a new connection reaches another server. An older connection has
	// not failed over, and may carry lock waits.
	if c.within(etcdResumeTime, conn.accepted) {
		conn.Conn.Close()
	}
	return true
}
