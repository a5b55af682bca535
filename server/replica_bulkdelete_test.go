package server

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// otherServer submits commands to s as if its clients had sent them to another member.
type otherServer struct {
	b       *testing.B
	s       *Server
	number  uint64
	session session.ID
	seq     session.Seq
}

func (o *otherServer) submit(fill func(*state.Batch)) {
	var batch state.Batch
	o.number++
	fill(&batch)
	if err := o.s.raft.Submit(o.b.Context(), batch.Entry(nil, state.Header{Server: 9, Boot: 1, Number: o.number})); err != nil {
		o.b.Fatal(err)
	}
}

func (o *otherServer) open() {
	o.submit(func(b *state.Batch) {
		b.Beat(o.number, false)
		b.Open(o.number, session.Secret{1}, 60_000, "", nil)
	})
	o.s.replica.read(func(st *store) { o.session, o.seq = session.ID(st.Zxid()), 0 })
}

func (o *otherServer) write(kind wire.Kind, ops ...znode.Op) {
	o.seq++
	request := wire.AppendRequest(nil, &wire.Request{Kind: kind, Xid: 1, Seq: o.seq, Ack: o.seq - 1, Ops: ops})
	o.submit(func(b *state.Batch) { b.Write(o.session, 0, wire.CodeOK, request[4:]) })
}

func (o *otherServer) etcd(op kv.Op) {
	o.submit(func(b *state.Batch) { b.Etcd(o.number, 1, &access.Identity{}, keyspace.Root(""), op.Append(nil)) })
}

func (o *otherServer) nodes() (n int) {
	o.s.replica.read(func(st *store) { n = int(st.Tree().Len()) })
	return n
}

// BenchmarkBulkDelete measures the pause for deleting many nodes of 100 bytes in one transaction.
func BenchmarkBulkDelete(b *testing.B) {
	const batch = 125
	value := make([]byte, 100)
	path := func(i int) string { return fmt.Sprintf("/big/node-%07d", i) }
	put := func(o *otherServer, first int) {
		txn := kv.Op{Kind: kv.Txn}
		for i := range batch {
			txn.Then = append(txn.Then, kv.Op{Kind: kv.Put, Span: kv.Span{Key: path(first + i)}, Value: value})
		}
		o.etcd(txn)
	}
	create := func(mode znode.Mode) func(*otherServer, int) {
		return func(o *otherServer, first int) {
			var ops []znode.Op
			for i := range batch {
				ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: path(first + i), Data: value, Mode: mode, Flags: znode.CreateParents})
			}
			o.write(wire.Multi, ops...)
		}
	}
	for _, c := range []struct {
		name   string
		sizes  []int
		fill   func(o *otherServer, first int)
		delete func(o *otherServer)
	}{
		{"etcd", []int{10_000, 100_000}, put, func(o *otherServer) {
			o.etcd(kv.Op{Kind: kv.Delete, Span: kv.Span{Key: "/big/", End: "/big0"}})
		}},
		{"subtree", []int{4000, 40_000}, create(znode.ModePersistent), func(o *otherServer) {
			o.write(wire.Multi, znode.Op{Kind: znode.OpDeleteTree, Path: "/big"})
		}},
		{"session", []int{100_000}, create(znode.ModeEphemeral), func(o *otherServer) { o.write(wire.CloseSession) }},
	} {
		for _, size := range c.sizes {
			b.Run(fmt.Sprint(c.name, "-", size), func(b *testing.B) {
				o := &otherServer{b: b, s: startOne(b, overTCP(b), func(c *Config) { c.TuneGC = true })}
				open(b, o.s) // waits for the feature level
				b.ReportAllocs()
				for b.Loop() {
					b.StopTimer()
					o.open()
					for first := 0; first < size; first += batch {
						c.fill(o, first)
					}
					before := o.nodes()
					runtime.GC()
					b.StartTimer()
					c.delete(o)
					if deleted := before - o.nodes(); deleted < size {
						b.Fatalf("deleted %d nodes, want %d", deleted, size)
					}
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*size), "ns/node")
			})
		}
	}
}
