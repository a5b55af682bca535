package server

import (
	"testing"

	"github.com/coxswain-io/coxswain/wire"
)

// BenchmarkAnswer decodes and answers a read, without the socket.
func BenchmarkAnswer(b *testing.B) {
	s := startOne(b, overTCP(b))
	p := open(b, s)
	p.ask(create("/a"))
	p.want("1 OK")
	c := theConn(s)
	req := get("/a", wire.Session, false)
	req.Xid = 2
	body := wire.AppendRequest(nil, &req)[4:]
	b.ReportAllocs()
	for b.Loop() {
		if !c.protocol.serve(body) {
			b.Fatal("the connection has ended")
		}
		c.mu.Lock()
		c.endSend(c.beginSend().Len())
		c.mu.Unlock()
	}
}
