package gateway

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// A feed reads and encodes some data once for all the event streams that follow it (its followers).
// It reads through a client called its reader, and only followers that may use the same reader can
// share it. There are three kinds of reader:
//
//   - A delegate may read everything, and serves all users of one namespace. Before each event, the
//     server confirms that the follower may see it.
//   - The anonymous reader has no login and no address. Any follower without a login may read at
//     least what it can.
//   - The follower's own client, which it shares with requests of the same login and address.
//
// A follower falls back on its own client if the shared reader is unavailable or is denied access.
type feed struct {
	source    source
	holder    *budget.Holder
	followers int // guarded by feeds.mu
}

// source is the content of a feed: a [*snapshots] or a [*journal].
type source interface{ close() }

// feeds holds the open feeds by topic.
type feeds struct {
	mu     sync.Mutex
	topics map[topicKey]*topic
}

type topicKey struct {
	reader     *pool.Entry
	path, kind string
}

// A topic holds the feeds that read the same content. It has more than one feed only if a stream
// could not join an existing feed, for example because it resumed from an earlier position.
type topic struct {
	opening chan struct{} // a lock that is held while a feed is being opened

	// Guarded by feeds.mu.
	refs  int
	feeds []*feed // oldest first
}

// subscription describes how a stream uses a feed with a source of type S.
type subscription[S source] struct {
	path, kind string // identify the content, together with the request's namespace
	// filters is set if serve checks each event with [peer].Visible. The stream can then use a
	// delegate's feed even if its user may not read the whole subtree.
	filters bool

	// open creates the source for a new feed. The source may outlive the request, and so must not
	// keep a reference to it.
	open func(reader *client.Client, holder *budget.Holder) (S, error)
	// join reports whether a source that another stream has opened can serve this one.
	join func(S) bool
	// serve sends the source's events to the client. It returns errRejoin if the stream should
	// switch to an older feed of the same topic.
	serve func(S, *seat) error
}

var errRejoin = errors.New("an older feed can serve this stream")

// A seat is the state of one stream while it follows a feed.
type seat struct {
	r     *request
	path  string // absolute path of the node that the stream follows
	topic *topic
	// borrowed is set if the feed reads through a client other than this stream's own. delegated is
	// set if that client is a delegate; see [feed].
	borrowed, delegated bool
	filtered            bool // the feed has had an event that the follower may not see
}

// authorized returns [client.ErrNoAuth] if the feed reads through a delegate and the follower is
// not granted access to the feed's whole path. After that error, the stream must leave the feed.
func (s *seat) authorized() error {
	if s.delegated && !s.r.shared.Peer().Granted(s.path) {
		return client.ErrNoAuth
	}
	return nil
}

// oldest returns the source of the topic's oldest feed.
func (s *seat) oldest() source {
	s.r.gateway.feeds.mu.Lock()
	defer s.r.gateway.feeds.mu.Unlock()
	return s.topic.feeds[0].source
}

// subscribe serves r's event stream from a feed. It prefers a feed with a shared reader, and falls
// back on the request's own client. See [feed].
func subscribe[S source](r *request, sub subscription[S]) error {
	end, path := r.shared.Peer(), r.absolute(sub.path)
	delegated := sub.filters || end.Granted(path)
	var who pool.Caller
	switch {
	case delegated:
		who = pool.Delegate(end)
	case r.caller.User == "" && r.caller.Certificate == nil:
		who = pool.AnonymousReader
	}
	if who.IsReader() {
		if reader, release, err := r.gateway.clients.Share(r.ctx, who); err == nil {
			err = sub.run(&seat{r: r, path: path, borrowed: true, delegated: delegated}, reader)
			release()
			if !errors.Is(err, client.ErrNoAuth) {
				return err
			}
		}
	}
	return sub.run(&seat{r: r, path: path}, r.shared)
}

// run serves a stream from a feed that reads through reader, joining an existing feed if possible
// and opening one otherwise.
func (sub subscription[S]) run(s *seat, reader *pool.Entry) error {
	all := &s.r.gateway.feeds
	key := topicKey{reader, s.path, string(s.r.scope) + " " + sub.kind}
	s.topic = all.enter(key)
	defer all.exit(key)
	join := func(from source) bool { return sub.join(from.(S)) }
	open := func() (*feed, error) {
		holder := s.r.shared.Peer().NewHolder(nil)
		from, err := sub.open(s.r.rooted(reader), holder)
		s.r.endExpecting()
		if err != nil {
			holder.Close()
			return nil, s.r.gateway.limits.rejectIfFull(err)
		}
		return &feed{source: from, holder: holder, followers: 1}, nil
	}
	for {
		f, err := all.follow(s.r.ctx, s.topic, join, open)
		if err != nil {
			return err
		}
		err = sub.serve(f.source.(S), s)
		all.unfollow(s.topic, f)
		if err != errRejoin {
			return s.r.gateway.limits.rejectIfFull(err)
		}
	}
}

func (fs *feeds) enter(key topicKey) *topic {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	t := fs.topics[key]
	if t == nil {
		t = &topic{opening: make(chan struct{}, 1)}
		fs.topics[key] = t
	}
	t.refs++
	return t
}

func (fs *feeds) exit(key topicKey) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.topics[key].refs--
	if fs.topics[key].refs == 0 {
		delete(fs.topics, key)
	}
}

// follow adds a follower to the oldest feed of t that join accepts, or opens a new feed. Only one
// feed of a topic is opened at a time, so that followers that arrive together share the first one.
func (fs *feeds) follow(ctx context.Context, t *topic, join func(source) bool, open func() (*feed, error)) (*feed, error) {
	tried := map[*feed]bool{}
	if f := fs.tryEach(t, tried, join); f != nil {
		return f, nil
	}
	select {
	case t.opening <- struct{}{}:
		defer func() { <-t.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if f := fs.tryEach(t, tried, join); f != nil {
		return f, nil
	}
	f, err := open()
	if err == nil {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		t.feeds = append(t.feeds, f)
	}
	return f, err
}

// tryEach adds a follower to the oldest feed of t that is not in tried and that join accepts, and
// returns that feed. It returns nil if there is none.
func (fs *feeds) tryEach(t *topic, tried map[*feed]bool, join func(source) bool) *feed {
	for {
		fs.mu.Lock()
		i := slices.IndexFunc(t.feeds, func(f *feed) bool { return !tried[f] })
		if i < 0 {
			fs.mu.Unlock()
			return nil
		}
		f := t.feeds[i]
		f.followers++
		fs.mu.Unlock()
		tried[f] = true
		if join(f.source) {
			return f
		}
		fs.unfollow(t, f)
	}
}

// unfollow removes a follower from f, and closes f if it was the last.
func (fs *feeds) unfollow(t *topic, f *feed) {
	fs.mu.Lock()
	f.followers--
	last := f.followers == 0
	if last {
		t.feeds = slices.DeleteFunc(t.feeds, func(other *feed) bool { return other == f })
	}
	fs.mu.Unlock()
	if last {
		f.source.close()
		f.holder.Close()
	}
}
