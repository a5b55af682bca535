package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/health"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
)

type etcdServer struct {
	server  *Server
	clients atomic.Uint32 // number of clients created
	writes  atomic.Uint64 // number of writes proposed since startup

	arrivals atomic.Uint64 // see [etcdStream.Start]
	recent   recentWrites
}

func (e *etcdServer) Serve(handle func(etcd.Conn)) {
	s := e.server
	s.conns.unlessDraining(func() {
		s.tasks.Go(func() {
			acceptLoop(s.running, s.ports.etcd, s.log, func(socket net.Conn) {
				if !s.replica.hasServed() { // closing the socket keeps clients on the other servers
					socket.Close()
					return
				}
				c := &etcdConn{Conn: socket, backend: &s.backend, server: e, accepted: s.now(), copies: 1, logins: map[string]*etcdClient{}}
				c.closing, c.cancel = context.WithCancel(context.Background())
				if s.conns.register(c) != nil {
					socket.Close()
					return
				}
				s.tasks.Go(func() { handle(c) })
			})
		})
	})
}

func (e *etcdServer) Cluster(ctx context.Context) health.Cluster { return e.server.Cluster(ctx) }

func (e *etcdServer) Status() etcd.Status {
	s := e.server
	id := s.replica.clusterID()
	leader, term, _ := s.raft.Leader()
	return etcd.Status{
		Cluster: binary.BigEndian.Uint64(id[8:]), Member: uint64(s.me), Leader: leader, Term: term,
		Err: cmp.Or(s.checkEtcd(), s.checkCutOff()),
	}
}

func (e *etcdServer) TxnOpsMax() int { return e.server.config.EtcdTxnOpsMax }
