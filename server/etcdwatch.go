package server

import (
	"fmt"

	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/server/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// etcdStream implements [etcd.Stream].
type etcdStream struct {
	client *etcdClient
	stream kv.Stream
	space  keyspace.Space // of its watches

	// Each watch has a placeholder in the watch table, which no path matches. It counts against the
	// limits and the memory budget.
	placeholders map[*kv.Watch]string
}

func (c *etcdClient) Watch(wake chan<- struct{}) etcd.Stream {
	return &etcdStream{client: c, placeholders: map[*kv.Watch]string{}, stream: kv.Stream{Wake: func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}}}
}

// view is like [etcdClient.view], but fails if the user has moved to another namespace.
func (s *etcdStream) view(f func(*kv.View) *znode.Error) error {
	return s.client.view(func(_ *store, v *kv.View) *znode.Error {
		if len(s.placeholders) == 0 {
			s.space = v.Space
		} else if v.Space != s.space {
			return &znode.Error{Code: znode.CodeNoAuth, Path: s.space.Keys}
		}
		return f(v)
	})
}

func (s *etcdStream) Add(span kv.Span, start znode.Zxid) (w *kv.Watch, now znode.Zxid, err error) {
	c := s.client
	if start == 0 { // the watch must not report what happened before it was requested
		if err := c.awaitCurrent(); err != nil {
			return nil, 0, err
		}
	}
	var full error
	err = s.view(func(v *kv.View) (failed *znode.Error) {
		now = v.Revision
		c.watches.with(func(t *watch.Table[*conn]) {
			c.watched++
			placeholder := fmt.Sprintf("etcd %d %s %s", c.watched, keyspace.Name(span.Key), keyspace.Name(span.End))
			if full = t.Add(c.conn, wire.WatchData, placeholder); full != nil {
				return
			}
			if w, failed = c.watches.etcd.Add(v, &s.stream, span, start); failed != nil {
				t.Remove(c.conn, wire.WatchData, placeholder)
			} else {
				s.placeholders[w] = placeholder
			}
		})
		return failed
	})
	if full != nil {
		return nil, now, etcdError(wire.CodeTooMany, connWatches{c.conn}.countRejection(full).Error())
	}
	return w, now, err
}

func (s *etcdStream) Remove(w *kv.Watch) {
	c := s.client
	c.replica.read(func(*store) {
		c.watches.with(func(t *watch.Table[*conn]) {
			t.Remove(c.conn, wire.WatchData, s.placeholders[w])
			c.watches.etcd.Remove(w)
		})
	})
	delete(s.placeholders, w)
}

func (s *etcdStream) Poll() (batches []kv.Batch, err error) {
	err = s.view(func(v *kv.View) *znode.Error {
		batches = s.stream.Poll(v)
		return nil
	})
	for _, b := range batches {
		s.client.counters.Add(metric.WatchEvents, len(b.Events))
		if b.Err == nil {
			continue
		}
		if s.Remove(b.Watch); b.Err.Code == kv.CodeCompacted {
			s.client.counters.Inc(metric.WatchGaps)
		}
	}
	return batches, err
}

func (s *etcdStream) Progress(visit func(*kv.Watch)) (now znode.Zxid) {
	_ = s.view(func(v *kv.View) *znode.Error { // after an error no watch is current
		now = v.Revision
		for w := range s.placeholders {
			if w.Current(v) {
				visit(w)
			}
		}
		return nil
	})
	return now
}

func (s *etcdStream) Close() {
	for w := range s.placeholders {
		s.Remove(w)
	}
}
