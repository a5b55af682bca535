package simulation

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/coxswain-io/coxswain/client"
)

const (
	impatientPath, impatientKey = foreignPrefix + "impatient", "impatient"

	// uploadedBytes exceeds the scaled window of an idle server, so such a write is sent in parts.
	uploadedBytes = 300_000

	// Callers give up after the 200 ms in which an abandoned write may still be sent, and usually
	// before an upload over a narrow link is complete.
	patienceMin, patienceMax = 250 * time.Millisecond, 1500 * time.Millisecond

	// unhinderedWithin bounds a large write between voters whose links are not limited, and whose
	// disks sync within unhinderedSync. Slower disks can use up that time alone.
	unhinderedWithin, unhinderedSync = time.Second, 5 * time.Millisecond
)

// impatientWriter makes large writes beside a server with a narrow link, without faults.
type impatientWriter struct {
	*servers
	etcd      *etcdClient
	abandoned map[string]time.Time // when the caller gives up, by the tag at the start of its value
}

// abandonLargeWrites adds an observer, and checks A2 and A3.
func (s *servers) abandonLargeWrites() {
	observer := s.join(true)
	if observer == nil || !s.setUp(func(ctx context.Context, c *client.Client) error {
		_, _, err := c.Create(ctx, impatientPath, nil)
		return err
	}) {
		return
	}
	w := &impatientWriter{servers: s, etcd: s.newEtcdClient(), abandoned: map[string]time.Time{}}
	defer w.etcd.close()
	s.sending = w.checkEntry
	defer func() { s.sending = nil }()
	s.clients.SetDelay(0) // a server learns at once that a caller has left
	defer s.clients.SetDelay(wireDelay)

	usualSync := s.syncTime
	s.syncTime = min(usualSync, unhinderedSync)
	w.besideUpload(observer, func() {
		began := time.Now()
		if !w.set(w.anyBut(observer), w.value("voter")) || time.Since(began) > unhinderedWithin {
			s.fail("A3: a voter's large write takes %v beside an observer's", time.Since(began))
		}
		s.syncTime = usualSync
		w.giveUp(observer)
	})
	for _, narrow := range []*node{w.anyBut(observer), s.anyNode()} {
		w.besideUpload(narrow, func() { w.giveUp(w.anyBut(narrow)) })
	}
	s.eventually("a large key cannot be deleted", func(ctx context.Context) bool {
		return w.etcd.call(ctx, s.anyNode(), &pb.DeleteRangeRequest{Key: []byte(impatientKey)})
	})
}

// besideUpload calls f while n makes a large write over a narrow link. It returns when all servers
// have applied their writes.
func (w *impatientWriter) besideUpload(n *node, f func()) {
	undo := w.narrowTo(n, 2*narrowRateMin)
	uploader := newGroup()
	uploader.run(func(context.Context) {
		if !w.set(n, w.value("narrow")) {
			w.fail("P12: the large write of server %d is not answered over a narrow link", n.id)
		}
	})
	time.Sleep(patienceMin)
	f()
	uploader.running.Wait()
	undo()
	for _, n := range w.members() { // a server's writes take effect in order
		if !w.set(n, nil) {
			w.fail("P12: server %d accepts no write after a large one", n.id)
		}
	}
}

// giveUp makes a large write at n that its caller abandons unless it is answered soon.
func (w *impatientWriter) giveUp(n *node) {
	tag := fmt.Sprintf("impatient write %d.", len(w.abandoned))
	patience := patienceMin + time.Duration(w.rng.Int64N(int64(patienceMax-patienceMin)))
	var native *client.Client
	if w.oneIn(2) {
		// Connect first, or the write might be abandoned within 200 ms of its arrival.
		native = w.connect(n, sessionTimeout)
		if native == nil {
			return
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	w.abandoned[tag], _ = ctx.Deadline()
	if native != nil {
		if !setAndLeave(ctx, native, w.value(tag)) {
			w.count("large native write abandoned")
		}
	} else if w.etcd.callUntil(ctx, n, &pb.PutRequest{Key: []byte(impatientKey), Value: w.value(tag)}) != nil {
		w.count("large etcd write abandoned")
	}
}

// connect returns a client of n, or nil if n does not open a session in time.
func (w *impatientWriter) connect(n *node, timeout time.Duration) *client.Client {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	c, err := w.dial(ctx, "impatient", client.Config{Servers: []string{w.clientAddr(n.slot)}, SessionTimeout: timeout})
	if err != nil {
		return nil
	}
	return c
}

// set reports whether a patient caller's write at n is answered.
func (w *impatientWriter) set(n *node, value []byte) bool {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	c := w.connect(n, max(healthyWithin/2, sessionTimeout)) // an abandoned session must expire before the run ends
	return c != nil && setAndLeave(ctx, c, value)
}

// setAndLeave reports whether a write is answered before ctx is done. It then disconnects c.
func setAndLeave(ctx context.Context, c *client.Client, value []byte) bool {
	if _, err := c.Set(ctx, impatientPath, value); err != nil {
		c.Detach()
		return false
	}
	closeClient(c)
	return true
}

// checkEntry is called for each entry that a server sends to the leader.
func (w *impatientWriter) checkEntry(n *node, entry []byte) {
	for tag, at := range w.abandoned {
		if !time.Now().Before(at) && bytes.Contains(entry, []byte(tag)) {
			w.fail("A2: server %d sends a large write %v after its caller has given up", n.id, time.Since(at))
		}
	}
}

func (w *impatientWriter) value(tag string) []byte {
	return append([]byte(tag), make([]byte, uploadedBytes)...)
}

func (w *impatientWriter) anyBut(n *node) *node {
	return oneOf(w.rng, slices.DeleteFunc(w.members(), func(other *node) bool { return other == n })...)
}
