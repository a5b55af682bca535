package gateway

import (
	"errors"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var changeRoutes = []route{{
	method: "GET", path: "/v1/changes", summary: "stream the paths of nodes that changed or whose children changed",
	params: []param{{"paths", "node paths, one per line", openapi.String}, sinceParam},
	id:     "watchChanges", answer: getChanges,
	returns: []response{{http.StatusOK, mediaEvents, changesJSON{}}},
}}

const (
	changePathsMax = 500
	// changesEvery is the minimum interval between events. Faster updates are of no use to a web
	// page.
	changesEvery = 200 * time.Millisecond
)

// getChanges watches several nodes on one stream, because a browser allows few connections per
// host. An event lists each changed node once, even if it changed several times, because the client
// rereads the node anyway.
func getChanges(r *request) error {
	since, given, err := r.since()
	if err != nil {
		return err
	}
	var options []client.WatchOption
	if given {
		options = append(options, client.Since(since))
	}
	paths := strings.Split(r.query.Get("paths"), "\n")
	if len(paths) > changePathsMax {
		return problem.BadRequest("paths: there are %d, the limit is %d", len(paths), changePathsMax)
	}
	var readable, unreadable []string
	for _, path := range paths {
		switch _, _, err := r.client.Exists(r.ctx, path, client.AtLevel(client.Session)); {
		case err == nil:
			readable = append(readable, path)
		case errors.Is(err, client.ErrNoAuth) && len(unreadable)+1 < len(paths):
			unreadable = append(unreadable, path)
		default:
			return err
		}
	}
	return r.follow(readable, func() error { return r.streamChanges(readable, unreadable, options) })
}

type changesJSON struct {
	Changed    []string `json:"changed"`              // the requested paths whose node or children changed
	Unreadable []string `json:"unreadable,omitempty"` // requested paths that the caller may not read
}

func (r *request) streamChanges(paths, unreadable []string, options []client.WatchOption) error {
	if err := r.keep(streamBytes + len(paths)*watchBytes); err != nil {
		return err
	}
	var watches []*client.PersistentWatch
	defer func() {
		for _, w := range watches {
			w.Close()
		}
	}()
	for _, path := range paths {
		w, err := r.client.AddWatch(r.ctx, path, options...)
		if err != nil {
			return err
		}
		watches = append(watches, w)
	}
	s := r.stream()
	for changed := []string{}; changed != nil; changed = nextChanges(r, watches) {
		complete := watches[0].Zxid() // all changes through this zxid have been received
		for _, watch := range watches[1:] {
			complete = min(complete, watch.Zxid())
		}
		s.add("", complete, changesJSON{changed, unreadable})
		if !s.flush() {
			return nil
		}
	}
	return nil
}

// nextChanges waits for a change, collects further changes for changesEvery, and returns their
// paths. It returns an empty list after streamAlive without changes, and nil if the stream must
// end.
func nextChanges(r *request, watches []*client.PersistentWatch) []string {
	cases := []reflect.SelectCase{{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(r.ctx.Done())}, {Dir: reflect.SelectRecv}}
	for _, w := range watches {
		cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(w.C())})
	}
	timer := time.NewTimer(streamAlive)
	defer timer.Stop()
	cases[1].Chan = reflect.ValueOf(timer.C)
	changed, seen := []string{}, map[string]bool{}
	for {
		i, value, ok := reflect.Select(cases)
		if i == 1 {
			return changed
		}
		if i == 0 || !ok {
			return nil
		}
		path := value.Interface().(client.Event).Path
		if len(changed) == 0 {
			timer.Reset(changesEvery)
		}
		if !seen[path] {
			seen[path] = true
			changed = append(changed, path)
		}
	}
}
