package gateway

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// Guard headers: request headers that restrict whether a request takes effect.
const (
	holdHeader  = "Coxswain-Hold"
	keyHeader   = "Idempotency-Key"
	ifMatch     = "If-Match"
	ifNoneMatch = "If-None-Match"
)

// tagsMax is the maximum number of ETags in the If-Match header of a write. It is limited because
// the gateway may have to try one transaction for each ETag.
const tagsMax = 16

// checkGuards rejects guard headers that are empty, repeated or not supported by the route. Ignoring
// them would turn a conditional write into an unconditional write.
func (r *request) checkGuards() error {
	for _, name := range []string{
		sessionHeader, holdHeader, keyHeader, ifMatch, ifNoneMatch, "If-Unmodified-Since", "If-Modified-Since", "If-Range", "If",
	} {
		values := r.Header[name]
		// Allow these headers on a GET even if the route does not support them. Caches add them to
		// reads, and ignoring them is safe because a full response is always correct.
		harmless := r.route.method == http.MethodGet && slices.Contains([]string{keyHeader, ifNoneMatch, "If-Modified-Since", "If-Range"}, name)
		switch {
		case len(values) == 0, harmless:
		case slices.Contains(values, ""):
			return problem.BadRequest("the header %s is empty; give it a value or omit it", name)
		case len(values) > 1 && name != ifMatch:
			return problem.BadRequest("the header %s is given %d times", name, len(values))
		case name == holdHeader && !slices.Contains(r.route.guards, name):
			return problem.BadRequest("the header %s guards writes of nodes, configurations and instances, and releases", name)
		case name != sessionHeader && !slices.Contains(r.route.guards, name):
			return problem.BadRequest("this request does not support the header %s; supported guards: %s",
				name, cmp.Or(strings.Join(r.route.guards, ", "), "none"))
		case name == keyHeader && len(values[0]) > wire.KeyBytesMax:
			return problem.BadRequest("the header %s is longer than %d bytes", name, wire.KeyBytesMax)
		}
	}
	var err error
	if r.hold, err = parseHold(r.Header.Get(holdHeader)); err != nil {
		return err
	}
	r.match, err = parseIfMatch(strings.Join(r.Header.Values(ifMatch), ","))
	return err
}

// A hold identifies one acquisition of a lock, by the path and czxid of the holder's node. The zero
// value means no hold.
type hold struct {
	path  string
	fence client.Zxid
}

// String formats h as a value of the Coxswain-Hold header.
func (h hold) String() string { return (&url.URL{Path: h.path}).EscapedPath() + "@" + h.fence.String() }

func parseHold(text string) (hold, error) {
	if text == "" {
		return hold{}, nil
	}
	at := strings.LastIndexByte(text, '@')
	path, pathErr := url.PathUnescape(text[:max(at, 0)])
	fence, fenceErr := usertext.Uint(text[at+1:])
	if !strings.HasPrefix(path, "/") || pathErr != nil || fenceErr != nil || fence == 0 {
		return hold{}, problem.BadRequest("the header %s is not the hold that POST /v1/locks returned, such as /locks/a/lock-0000000001@0x1f", holdHeader)
	}
	return hold{path, client.Zxid(fence)}, nil
}

// checks returns transaction operations that fail unless h is still held. It returns nil for the
// zero hold.
func (h hold) checks() []client.Op {
	if h == (hold{}) {
		return nil
	}
	return []client.Op{client.CheckOp(h.path, client.IfCzxid(h.fence))}
}

func (h hold) lost() *problem.Problem {
	return &problem.Problem{Status: http.StatusPreconditionFailed, Code: "HoldLost", Path: h.path, Detail: "nothing was written: " + h.String() + " is no longer held"}
}

// match is an If-Match header (RFC 9110, section 13.1.1).
type match struct {
	given bool
	tags  []client.Zxid // ascending; empty for "*"
}

func parseIfMatch(header string) (match, error) {
	m := match{given: header != ""}
	if header == "" || header == "*" {
		return m, nil
	}
	for tag := range strings.SplitSeq(header, ",") {
		text, opened := strings.CutPrefix(strings.TrimSpace(tag), `"`)
		text, closed := strings.CutSuffix(text, `"`)
		zxid, err := usertext.Uint(text)
		if !opened || !closed || err != nil {
			return m, problem.BadRequest("If-Match: want the ETag of a read, such as \"0x1f\" with its quotes, not %s", header)
		}
		m.tags = append(m.tags, client.Zxid(zxid))
	}
	if len(m.tags) > tagsMax {
		return m, problem.BadRequest("If-Match: the limit is %d ETags", tagsMax)
	}
	slices.Sort(m.tags)
	return m, nil
}

// check returns a mismatch error unless the If-Match header accepts an existing value that was last
// written at mzxid.
func (m match) check(mzxid client.Zxid) error {
	if len(m.tags) == 0 || slices.Contains(m.tags, mzxid) {
		return nil
	}
	return problem.Of(wire.CodeMismatch, "If-Match: the current ETag is "+etag(mzxid))
}

// etag returns the ETag of a value that transaction z wrote.
func etag(z client.Zxid) string { return `"` + z.String() + `"` }

// conditional reports whether the request has If-Match or ?version, either of which requires the
// node to exist.
func (r *request) conditional() bool { return r.match.given || r.query.Has(versionParam.name) }

// writeGuarded applies op with the conditions from ?version and If-Match. If the header lists
// several ETags, it tries one write per ETag until one matches. It tries them in ascending order,
// so that a concurrent write, which can only raise the node's mzxid, cannot make it miss a match.
func (r *request) writeGuarded(op func(guards ...client.WriteOption) client.Op) (result client.Result, err error) {
	var guards []client.WriteOption
	version, given, err := value(r, versionParam.name, usertext.Int)
	if err != nil {
		return result, err
	}
	if given {
		guards = append(guards, client.IfVersion(version))
	}
	if r.match.given {
		r.precondition = client.ErrNoNode
	}
	if len(r.match.tags) == 0 {
		return r.writeOne(op(guards...))
	}
	for _, tag := range r.match.tags {
		if result, err = r.writeOne(op(append(guards, client.IfMzxid(tag))...)); !errors.Is(err, client.ErrMismatch) {
			break
		}
	}
	return result, err
}

// createOnly reports whether a write has If-None-Match: *.
func (r *request) createOnly() (bool, error) {
	switch tag := r.Header.Get(ifNoneMatch); {
	case tag == "":
		return false, nil
	case tag != "*":
		return false, problem.BadRequest("If-None-Match: want *, which only creates, not %q", tag)
	case r.conditional():
		return false, problem.BadRequest("If-None-Match: * cannot be combined with If-Match or version")
	}
	r.precondition = client.ErrNodeExists
	return true, nil
}

// cached reports whether the If-None-Match header of a read matches the value written at mzxid.
func (r *request) cached(mzxid client.Zxid) bool {
	return slices.ContainsFunc(r.Header.Values(ifNoneMatch), func(tags string) bool {
		return tags == "*" || strings.Contains(tags, etag(mzxid))
	})
}
