package server

import (
	"time"

	"github.com/coxswain-io/coxswain/server/internal/redirect"
	"github.com/coxswain-io/coxswain/server/zookeeper"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/wire/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// loseWatches records that a request's watches could not be restored, and closes the connection
// after redirect.Delay: no client acts on an error code here. Until then only writes and pings are
// served, because a read could reveal a change whose event is still due.
func (c *zookeeperConn) loseWatches(since znode.Zxid) {
	c.watchesLost, c.restoreFrom, c.unrestored = true, since, nil
	time.AfterFunc(redirect.Delay, func() {
		// aiozk notices a closed connection one session timeout after its last response. Renewing
		// the session now leaves it redirect.Delay to reconnect.
		if c.heartbeat() {
			c.disconnect(wire.CodeBusy, "")
		}
	})
}

// appendUnserved fails a read with ConnectionLoss. A setWatches request gets a success response
// instead: most clients would ignore an error, and the aiozk library never reconnects after an
// error or a missing response.
func (c *zookeeperConn) appendUnserved(out []byte, req *wire.Request) []byte {
	header := jute.ReplyHeader{Xid: int32(uint32(req.Xid)), Zxid: c.restoreFrom, Code: jute.CodeConnectionLoss}
	if isSetWatches(req) {
		header.Code = jute.CodeOK
	}
	mark := len(out)
	out, start := jute.BeginFrame(out)
	out = jute.AppendReplyHeader(out, header)
	return c.finish(jute.EndFrame(out, start), mark, zookeeper.Go)
}

// replyZxid returns the zxid for a response header. A client restores its watches from the last
// zxid that it received, so once watches are lost, responses carry restoreFrom instead of now. This
// also resets the position of go-zookeeper, which sends other requests between its setWatches
// batches.
func (c *zookeeperConn) replyZxid(now znode.Zxid) znode.Zxid {
	if c.watchesLost {
		return c.restoreFrom
	}
	return now
}

// isSetWatches reports whether req came from a setWatches request rather than an addWatch, whose
// single watch has FromNow set.
func isSetWatches(req *wire.Request) bool {
	return req.Kind == wire.AddWatches && (len(req.WatchList) == 0 || !req.WatchList[0].FromNow)
}
