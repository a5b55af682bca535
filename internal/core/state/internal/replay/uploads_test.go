package replay

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// uploads has two servers open, resume, extend, join and close uploads, mostly in a valid order.
func uploads(r *run) {
	const partBytes = 100
	var numbers [2]uint64
	boots := [...]session.Boot{1, 1}
	var earlier [][]byte
	for range 1500 {
		server := r.random.IntN(len(boots))
		if r.oneIn(200) {
			boots[server]++
		}
		r.header.Server, r.header.Boot = session.Server(server+1), boots[server]
		if r.admin.info().ID == 0 {
			r.openSessions()
		}
		w, number := r.admin, numbers[server]-mostly[uint64](r, 0, 1, 2)
		body := w.body(wire.Request{Kind: wire.Create, Ops: []znode.Op{createAs(znode.ModePersistentSequential, "/n", filler(1000))}})
		if r.oneIn(4) {
			w = w.overZooKeeper()
		}
		size, _ := r.s.Uploaded(r.header, number)
		size = min(mostly(r, size, 0, size+partBytes), 8*partBytes)
		end := len(body) - size
		earlier = append(earlier, r.encode(func(b *state.Batch) {
			switch r.random.IntN(10) {
			case 0, 1, 2:
				numbers[server]++
				from, _ := r.s.FindResumable("a", body)
				b.ResumeUpload(numbers[server], mostly(r, "a", "b"), pick(r, "", "key"), from)
			case 3, 4, 5, 6:
				b.Part(number, size, body[end-partBytes:end])
			case 7:
				b.CloseUpload(number)
			case 8:
				b.Join(number, size)
				put := putKey("k", filler(100), 0)
				b.Etcd(r.next(), w.id, &w.who, "/etcd", put.Append(nil))
			default:
				b.Join(number, size)
				if w.zooKeeper {
					b.WriteBrief(w.id, w.info().Attempt, wire.CodeOK, body[:end])
				} else {
					b.Write(w.id, 0, mostly(r, wire.CodeOK, wire.CodeForgotten), body[:end])
				}
			}
		}))
		r.applyEncoded("upload command", earlier[len(earlier)-1])
		switch {
		case r.oneIn(6):
			r.applyEncoded("repeated command", pick(r, earlier[max(len(earlier)-10, 0):]...))
		case r.oneIn(30):
			r.wait(pick[session.Clock](r, 2000, 3000, 29_000, 30_000))
		case r.oneIn(100):
			r.restart()
		}
	}
}
