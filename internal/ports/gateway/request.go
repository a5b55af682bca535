package gateway

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/pool"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/budget"
)

// request holds the state of one attempt to serve an HTTP request.
type request struct {
	*http.Request
	w       http.ResponseWriter
	gateway *Gateway
	route   route
	// began is the time from which the deadline is measured: the start of the first attempt, moved
	// later by any time spent reading the body or waiting for memory.
	began  time.Time
	query  url.Values
	body   *body
	hold   hold  // from holdHeader
	match  match // from If-Match
	writes int   // number of calls of [request.nextKey] so far

	lifetime context.Context // canceled when the client disconnects or the gateway closes
	ctx      context.Context // for calls to the cluster; expires at the deadline, except in a stream
	caller   pool.Caller     // zero if the route is public
	client   *client.Client  // the caller's or session's client; nil on a public route
	shared   *pool.Entry     // the pool entry that owns client
	zxid     client.Zxid     // the response's zxid; set through client.WithZxid(&r.zxid)
	upToDate time.Time       // a stale read reflects all changes up to this time; zero if unknown
	creates  string          // path of the node that the request creates

	scope namespace.Scope

	bundled       bool     // the request is part of a bundle
	attachments   [][]byte // the values that follow the JSON response
	attachedBytes int      // the memory to charge for them

	outlivesCaller bool // ctx is not canceled when the client disconnects; see [request.transact]

	holder    *budget.Holder // nil until [request.memory] is called
	expecting bool           // memory is reserved for the response; see [request.expect]
	events    *stream        // nil until the response has begun as an event stream

	// parted is set if the request body is a transaction. Errors then name the branch and index of
	// the failed operation.
	parted bool
	// precondition is the service error to report as status 412, because it means that an If-Match
	// or If-None-Match header did not match. It may be nil.
	precondition error
}

// deadline returns when the request stops waiting for the cluster. It allows for replicating the
// body over a slow link, because a write is dropped if its request ends before the last part is sent.
func (r *request) deadline() time.Time {
	return r.began.Add(answerMax + time.Duration(len(r.body.data))*time.Second/replicationRateMin)
}

// excludeFromDeadline postpones the deadline by the time since start.
func (r *request) excludeFromDeadline(start time.Time) {
	waited := time.Since(start)
	r.began = r.began.Add(waited)
	if deadline, ok := r.ctx.Deadline(); ok {
		ctx, cancel := context.WithDeadline(context.WithoutCancel(r.ctx), deadline.Add(waited))
		context.AfterFunc(r.Context(), cancel)
		if r.Context().Err() != nil { // AfterFunc would cancel too late to stop the next write
			cancel()
		}
		r.ctx = ctx
	}
}

// run handles the request. It either sends the response, or returns an error without having sent
// anything.
func (r *request) run() error {
	if err := cmp.Or(r.readQuery(), r.checkGuards()); err != nil {
		return err
	}
	defer r.releaseMemory()
	traced, err := r.withSequence(context.WithValue(r.Context(), traceKey{}, traceOf(r.Header.Get("Traceparent"))))
	if err != nil {
		return err
	}
	lifetime, stop := context.WithCancel(traced)
	defer stop()
	defer context.AfterFunc(r.gateway.closing, stop)()
	r.lifetime, r.ctx = lifetime, traced
	if !r.route.public {
		release, err := r.acquireClient()
		if err != nil {
			return err
		}
		defer release()
		if err := r.readBody(); err != nil {
			return err
		}
	}
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithDeadline(traced, r.deadline())
	defer cancel()
	return r.serve()
}

// serve calls the route's handler, once the request has its client and contexts.
func (r *request) serve() error {
	if err := r.enterNamespace(); err != nil {
		return err
	}
	if r.route.stale {
		if err := r.queryLevel(); err != nil {
			return r.hintNamespace(err)
		}
	}
	return r.hintNamespace(r.route.answer(r))
}

// acquireClient authenticates the caller and sets the request's client.
func (r *request) acquireClient() (release func(), err error) {
	if r.caller, err = callerOf(r.Request); err != nil {
		return nil, err
	}
	if r.route.session && r.caller.Session.IsZero() {
		return nil, needsSession()
	}
	r.caller.Stale = r.query.Get("level") == "stale"
	if r.caller.Stale && !r.caller.Session.IsZero() {
		return nil, problem.BadRequest("level=stale cannot use a session; omit the header %s", sessionHeader)
	}
	if r.shared, release, err = r.gateway.clients.Acquire(r.ctx, r.caller); err != nil {
		return nil, err
	}
	r.client = r.shared.Client
	return release, nil
}

func needsSession() *problem.Problem {
	return problem.BadRequest("this needs a session; open one with POST /v1/sessions and pass it in the header %s", sessionHeader)
}

// readQuery parses the query string and rejects unknown or repeated parameters.
func (r *request) readQuery() error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return problem.BadRequest("malformed query string: %v", err)
	}
	for name, values := range query {
		if !r.route.has(name) {
			var names []string
			for _, p := range r.route.params {
				names = append(names, p.name)
			}
			text := "unknown parameter " + strconv.Quote(name)
			if meant := usertext.Nearest(name, names); meant != "" {
				text += ": did you mean " + meant + "?"
			} else if len(names) > 0 {
				text += ": there are " + strings.Join(names, ", ")
			}
			return problem.BadRequest("%s", text)
		}
		if len(values) > 1 {
			return problem.BadRequest("the parameter %s is given %d times", name, len(values))
		}
	}
	r.query = query
	return nil
}

// number parses a non-negative integer parameter and reports whether it is present.
func (r *request) number(name string) (uint64, bool, error) { return value(r, name, usertext.Uint) }

// flag parses a boolean parameter. A parameter without a value is true.
func (r *request) flag(name string) (bool, error) {
	if r.query.Has(name) && r.query.Get(name) == "" {
		return true, nil
	}
	yes, _, err := value(r, name, usertext.Bool)
	return yes, err
}

// duration parses a duration parameter, such as 30s, and reports whether it is present.
func (r *request) duration(name string) (time.Duration, bool, error) {
	return value(r, name, usertext.Duration)
}

// value parses a query parameter with parse and reports whether it is present.
func value[T any](r *request, name string, parse func(string) (T, error)) (v T, given bool, err error) {
	if !r.query.Has(name) {
		return v, false, nil
	}
	if v, err = parse(r.query.Get(name)); err != nil {
		return v, false, problem.BadRequest("%s: %v", name, err)
	}
	return v, true, nil
}

// node returns the path of the node that the URL names.
func (r *request) node() string { return "/" + r.PathValue("path") }

// named returns the node path of the lock, queue or other recipe named in the URL. See [namedPath].
func (r *request) named(what, root string) (string, error) {
	return namedPath(what, root, r.PathValue("name"))
}

// namedPath is [layout.PathOf] for a name that the caller must give.
func namedPath(what, root, name string) (string, error) {
	if name == "" || name == "/" {
		return "", problem.BadRequest("the %s has no name: /v1%s/NAME", what, root)
	}
	return layout.PathOf(root, name), nil
}

// freshness returns the read options for the level and at_least parameters, plus one that records
// the response's zxid in r.zxid.
func (r *request) freshness() ([]client.ReadOption, error) {
	options := []client.ReadOption{client.WithZxid(&r.zxid)}
	switch level := r.query.Get("level"); level {
	case "", "linearizable":
	case "session":
		options = append(options, client.AtLevel(client.Session))
	case "stale":
		options = append(options, client.UpToDateAt(&r.upToDate))
	default:
		return nil, problem.BadRequest("level: want linearizable, session or stale, not %q", level)
	}
	least, given, err := r.number("at_least")
	if given && r.query.Has("level") {
		return nil, problem.BadRequest("level and at_least are mutually exclusive")
	}
	if given {
		options = append(options, client.AtLeast(client.Zxid(least)))
	}
	if err == nil && r.shared.Lasting && (given || r.query.Get("level") == "session") {
		// Ping the session before reading locally, to check that it is still attached here. It may
		// have moved to another server and written there without this server knowing yet.
		err = r.client.Ping(r.ctx)
	}
	return options, err
}

// queryLevel validates the level parameter for a handler that reads through package recipes. For
// level=stale, it also records in r.upToDate how current this server's data is.
func (r *request) queryLevel() error {
	switch level := r.query.Get("level"); level {
	case "", "linearizable", "session":
		return nil
	case "stale":
		return r.client.Ping(r.ctx, client.UpToDateAt(&r.upToDate))
	default:
		return problem.BadRequest("level: want linearizable, session or stale, not %q", level)
	}
}

// prefers reports whether the Accept header gives the first media type a higher quality value than
// the second, which is the default.
func (r *request) prefers(one, usual string) bool { return r.accepts(one) > r.accepts(usual) }

// accepts returns the quality value of contentType in the Accept header, or 0 if it is not listed.
func (r *request) accepts(contentType string) (weight float64) {
	group, _, _ := strings.Cut(contentType, "/")
	exact := -1 // specificity of the best match so far; the most specific match wins
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		name, parameters, _ := strings.Cut(part, ";")
		at := slices.Index([]string{"*/*", group + "/*", contentType}, strings.ToLower(strings.TrimSpace(name)))
		if at <= exact {
			continue
		}
		exact, weight = at, 1
		if _, text, given := strings.Cut(parameters, "q="); given {
			// A malformed value counts as 0.
			weight, _ = strconv.ParseFloat(strings.TrimSpace(text), 64)
		}
	}
	return weight
}
