package contract

import (
	"os"
	"path"
	"testing"

	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/znode"
)

// fromZooKeeper returns a break in which the live cluster plays ZooKeeper, so that clients of every
// protocol have something to carry across. Its sessions count as expired; package dropin tests those
// that survive the take-over of a real ZooKeeper.
func fromZooKeeper(fillSpare func(d *disaster, last znode.Zxid, nodes []znode.Record)) func(*disaster, func()) {
	return func(d *disaster, lose func()) {
		f, err := os.Open(d.backUp())
		d.ok(err)
		defer f.Close()
		lose()
		_, st, err := backup.ReadState(f)
		d.ok(err)
		d.ok(st.Refound()) // drops sessions and etcd leases
		var nodes []znode.Record
		st.Tree().WalkFrom("/", "/", func(n *znode.Node) bool {
			nodes = append(nodes, n.Record())
			return true
		})
		d.startSpare()
		fillSpare(d, st.Zxid(), nodes)
		d.copyUsers()
		d.redirect()
	}
}

// isFromZooKeeper reports whether t runs such a break.
func isFromZooKeeper(t testing.TB) bool {
	name := path.Base(t.Name())
	return name == "import" || name == "take-over"
}

func (d *disaster) importNodes(last znode.Zxid, nodes []znode.Record) {
	i := admin.NewImport(d.dial(d.spare), last)
	for n := range nodes {
		d.ok(i.Add(d.Context(), &nodes[n]))
	}
	d.ok(i.Finish(d.Context()))
}

// takeOverNodes commits the steps of a take-over to a new data directory for the spare.
func (d *disaster) takeOverNodes(last znode.Zxid, nodes []znode.Record) {
	d.ok(d.spare.Kill(0))
	d.ok(os.RemoveAll(d.spare.DataDir(0)))
	s, err := server.Start(server.Config{DataDir: d.spare.DataDir(0), ClientAddr: "127.0.0.1:0", RaftAddr: d.spare.RaftAddr(0)})
	d.ok(err)
	d.ok(s.Ready(d.Context()))
	var m migration.State
	for i, c := range []migration.Command{
		{Op: migration.Begin, Members: []migration.Member{{ID: 1, Voter: true}}},
		{Op: migration.Report, Condition: migration.Active, Number: 1},
		{Op: migration.Follow},
		{Op: migration.Copy, Zxid: last, Nodes: nodes, CaughtUpMS: 1},
		{Op: migration.Arm},
		{Op: migration.Retire},
		{Op: migration.Report, Condition: migration.Fenced, Number: 1},
		{Op: migration.Open},
	} {
		c.ID, c.Member, c.Version, c.Follower = uint64(i+1), 1, m.Version, m.Follower
		d.ok(s.Migrate(d.Context(), &c))
		m = m.Next(&c, 0)
	}
	d.ok(s.Close())
	d.start(d.spare)
}
