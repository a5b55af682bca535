package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/server/internal/redirect"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// loseWatches records that a request's watches could not be restored. No ZooKeeper client acts on
// an error code in this situation, so loseWatches forces a reconnect by closing the connection
// after redirect.Delay. Until then only writes and pings are served, because a read could reveal a
// change for which the client has not received the event.
func (c *zookeeperConn) loseWatches(since znode.Zxid) {
	c.watchesLost, c.restoreFrom, c.unrestored = true, since, nil
	time.AfterFunc(redirect.Delay, func() {
		// The aiozk library notices a closed connection only one session timeout after the last
		// response that it received, which may have been redirect.Delay ago. Renewing the session
		// now makes it outlive that timeout by redirect.Delay, in which the client can reconnect.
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

// replyZxid returns the zxid for a response header, which is normally now. A client restores its
// watches from the last zxid that it received, so once watches are lost, responses carry
// restoreFrom instead. This also rewinds the last zxid of the go-zookeeper library, which sends
// other requests between its setWatches batches and may have received a later zxid in their
// responses.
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
