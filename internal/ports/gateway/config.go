package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

// HTTP configurations are stored by package recipes, so "cox config get NAME" reads them too.

const configPath = "/v1/config/{name...}"

var configRoutes = []route{
	{
		method: "GET", path: configPath, summary: "read a configuration's JSON value",
		params: []param{{"version", "version to read instead of the latest", openapi.Integer}, {"history", "list the retained versions, newest first", openapi.Boolean},
			{"schema", "read the JSON Schema instead of the value; {} if there is none", openapi.Boolean}, followParam},
		id: "getConfig", answer: getConfig, guards: []string{ifMatch, ifNoneMatch}, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, json.RawMessage{}}, {http.StatusOK, mediaJSON, historyJSON{}}, {http.StatusOK, mediaEvents, nodejson.Version{}}, notModified},
	},
	{
		method: "PUT", path: configPath, summary: "write a new version; use If-Match for compare-and-swap", body: "the JSON value",
		params: []param{commentParam,
			{"schema", `the body is {"schema": …, "value": …}: also replace the JSON Schema, or remove it with {}`, openapi.Boolean},
			{"check", "only check the body against the schema, and respond with 204", openapi.Boolean}},
		id: "setConfig", answer: putConfig, guards: []string{holdHeader, keyHeader, ifMatch, ifNoneMatch}, accepts: json.RawMessage{},
		returns: []response{{http.StatusOK, mediaJSON, nodejson.Version{}}, noContent},
	},
	{
		method: "POST", path: configPath, summary: "roll back by saving an earlier value as a new version",
		params: []param{{"rollback", "version to roll back to", openapi.Integer}, commentParam},
		id:     "rollBackConfig", answer: postConfig, guards: []string{holdHeader, keyHeader, ifMatch, ifNoneMatch},
		returns: []response{{http.StatusOK, mediaJSON, nodejson.Version{}}},
	},
}

var commentParam = param{"comment", "comment to store with the version", openapi.String}

type (
	jsonConfig    = recipes.Config[json.RawMessage]
	configVersion = recipes.Versioned[json.RawMessage]
)

// config returns the configuration that the URL names, and its path.
func (r *request) config() (*jsonConfig, string, error) {
	path, err := r.named("configuration", layout.ConfigRoot)
	if err != nil {
		return nil, "", err
	}
	return r.configVia(r.client, path), path, nil
}

// configVia returns the configuration at path, whose schema checks take turns within the namespace.
func (r *request) configVia(c *client.Client, path string) *jsonConfig {
	run := r.gateway.schemas.runner(cmp.Or(r.shared.Peer().Namespace(), string(r.scope)))
	return recipes.NewConfig(c, path, recipes.WithCheckRunner[json.RawMessage](run))
}

func getConfig(r *request) error {
	config, path, err := r.config()
	if err != nil {
		return err
	}
	version, chosen, err := r.number("version")
	if err != nil {
		return err
	}
	history, err := r.flag("history")
	schema, schemaErr := r.flag("schema")
	if err := cmp.Or(err, schemaErr); err != nil {
		return err
	}
	switch follow, err := r.flag(followParam.name); {
	case err != nil:
		return err
	case schema && (follow || history || chosen || r.match.given):
		return problem.BadRequest("schema cannot be combined with follow, version, history or If-Match")
	case schema:
		return r.replySchema(config, path)
	case follow && (history || chosen || r.match.given):
		return problem.BadRequest("follow cannot be combined with version, history or If-Match")
	case follow:
		return r.followNode(path, func() error { return r.followConfig(path) })
	case history:
		return r.replyHistory(config, path)
	}
	if err := r.expectValue(path); err != nil {
		return err
	}
	var v configVersion
	if chosen {
		v, err = config.At(r.ctx, int64(min(version, 1<<62)))
	} else {
		v, err = config.Get(r.ctx)
	}
	if err != nil {
		return err
	}
	if err := r.match.check(v.Zxid); err != nil {
		return err
	}
	h := r.w.Header()
	h.Set("ETag", etag(v.Zxid))
	h.Set("Coxswain-Version", strconv.FormatInt(v.Version, 10))
	h.Set("Cache-Control", "no-cache")
	if r.cached(v.Zxid) {
		return r.replyEmpty(http.StatusNotModified)
	}
	return r.reply(http.StatusOK, v.Value)
}

// followConfig streams the latest valid value of the configuration at path. While the stored value
// is absent or invalid, events carry an error field.
func (r *request) followConfig(path string) error {
	return r.followLatest(path, "config", instanceFilter{}, func(reader *client.Client, opened client.Stat) (*snapshots, error) {
		watch, err := r.configVia(reader, path).Watch(r.ctx)
		if err != nil {
			return nil, err
		}
		return configSnapshots(watch, path, opened.Mzxid), nil
	})
}

// configSnapshots wraps watch so that it can be the source of a [feed]. opened is the mzxid that
// the configuration's node had when the watch started.
func configSnapshots(watch *recipes.ConfigWatch[json.RawMessage], path string, opened client.Zxid) *snapshots {
	return &snapshots{
		watched: watch, reportsErrors: true,
		load: func() snapshot {
			v, changed := watch.Value()
			v.Err = watch.Err()
			value := func(instanceFilter) any { return nodejson.NewVersion(path, &v) }
			return snapshot{value: value, bytes: len(v.Value), err: v.Err, changed: changed}
		},
		// The watch keeps its last value after the node is deleted. A new stream must not be sent
		// that value, so it may share the watch only if the watch has caught up with the node.
		current: func(_ *request, node client.Stat, _ client.Zxid) bool {
			v, _ := watch.Value()
			return node.Mzxid == opened && v.Zxid <= opened || node.Mzxid != 0 && v.Zxid >= node.Mzxid
		},
	}
}

type historyJSON struct {
	Path     string             `json:"path"`     // the configuration's path
	Versions []nodejson.Version `json:"versions"` // the retained versions
}

func (r *request) replyHistory(config *jsonConfig, path string) error {
	if r.query.Has("version") {
		return problem.BadRequest("version and history are mutually exclusive")
	}
	if err := r.expectSubtree(path); err != nil {
		return err
	}
	versions, err := config.History(r.ctx)
	if err != nil {
		return err
	}
	answer := historyJSON{path, []nodejson.Version{}}
	for i := range versions {
		answer.Versions = append(answer.Versions, nodejson.NewVersion("", &versions[i]))
	}
	return r.reply(http.StatusOK, answer)
}

func (r *request) replySchema(config *jsonConfig, path string) error {
	if err := r.expectValue(nodepath.Join(path, layout.SchemaName)); err != nil {
		return err
	}
	schema, err := config.Schema(r.ctx)
	switch {
	case err != nil:
		return err
	case schema == nil:
		schema = []byte("{}")
	case !json.Valid(schema):
		return &problem.Problem{Status: http.StatusConflict, Code: "NotJSON", Path: path, Detail: "the schema of " + path + " is not JSON; replace it"}
	}
	return r.reply(http.StatusOK, json.RawMessage(schema))
}

func putConfig(r *request) error {
	var body struct {
		Schema json.RawMessage `json:"schema"`
		Value  json.RawMessage `json:"value"`
	}
	var schema []recipes.ConfigSetOption
	withSchema, err := r.flag("schema")
	check, checkErr := r.flag("check")
	switch {
	case err != nil || checkErr != nil:
	case withSchema:
		if err = r.readJSON(&body); err == nil && (body.Value == nil || !bytes.HasPrefix(body.Schema, []byte("{"))) {
			err = problem.BadRequest(`with ?schema=true, the body is {"schema": OBJECT, "value": VALUE}`)
		}
		schema = append(schema, recipes.WithSchema(body.Schema))
	default:
		err = r.readJSON(&body.Value)
	}
	if err := cmp.Or(err, checkErr); err != nil {
		return err
	}
	if check {
		config, _, err := r.config()
		if err != nil {
			return err
		}
		if err := config.Check(r.ctx, body.Value, schema...); err != nil {
			return err
		}
		return r.replyEmpty(http.StatusNoContent)
	}
	return r.changeConfig(func(config *jsonConfig, options ...recipes.ConfigSetOption) (configVersion, error) {
		return config.Set(r.ctx, body.Value, append(options, schema...)...)
	})
}

func postConfig(r *request) error {
	version, given, err := r.number("rollback")
	if err != nil {
		return err
	}
	if !given {
		return problem.BadRequest("missing the version to restore: ?rollback=VERSION")
	}
	return r.changeConfig(func(config *jsonConfig, options ...recipes.ConfigSetOption) (configVersion, error) {
		return config.Rollback(r.ctx, int64(min(version, 1<<62)), options...)
	})
}

// changeConfig calls change with the request's conditional headers, hold and idempotency key
// applied, and responds with the new version.
func (r *request) changeConfig(change func(*jsonConfig, ...recipes.ConfigSetOption) (configVersion, error)) error {
	config, path, err := r.config()
	if err != nil {
		return err
	}
	var v configVersion
	replayed, err := r.once(func(commit recipes.CommitFunc) error {
		for {
			options, fromRead, err := r.configGuard(config)
			if err != nil {
				return err
			}
			v, err = change(config, append(options, recipes.CommitWith(commit), recipes.WithComment(r.query.Get("comment")))...)
			if !fromRead || !errors.Is(err, client.ErrMismatch) {
				return err
			}
		}
	})
	if replayed {
		v, err = r.replayedVersion(config)
	}
	if err != nil {
		return err
	}
	r.w.Header().Set("ETag", etag(v.Zxid))
	r.zxid = v.Zxid
	written := configVersion{Version: v.Version, Zxid: v.Zxid, Time: v.Time}
	if r.Method == http.MethodPost { // the caller of a rollback does not have the value
		written.Value = v.Value
	}
	return r.reply(http.StatusOK, nodejson.NewVersion(path, &written))
}

// configGuard converts If-Match and If-None-Match to options for a configuration write. For an
// If-Match of "*" or several ETags, it reads the current version and sets fromRead, which tells the
// caller to call it again if the write fails with a mismatch.
func (r *request) configGuard(config *jsonConfig) (_ []recipes.ConfigSetOption, fromRead bool, _ error) {
	switch only, err := r.createOnly(); {
	case err != nil || only:
		return []recipes.ConfigSetOption{recipes.IfCurrent(0)}, false, err
	case !r.match.given:
		return nil, false, nil
	case len(r.match.tags) == 1:
		return []recipes.ConfigSetOption{recipes.IfCurrent(r.match.tags[0])}, false, nil
	}
	current, err := config.Get(r.ctx)
	switch {
	case errors.Is(err, recipes.ErrNoVersion):
		err = problem.Of(wire.CodeMismatch, "If-Match: the configuration has no value")
	case err == nil, errors.Is(err, recipes.ErrInvalid):
		err = r.match.check(current.Zxid)
	}
	return []recipes.ConfigSetOption{recipes.IfCurrent(current.Zxid)}, true, err
}

// replayedVersion returns the version written at r.zxid by an earlier request with the same
// idempotency key.
func (r *request) replayedVersion(config *jsonConfig) (configVersion, error) {
	versions, err := config.History(r.ctx)
	if at := slices.IndexFunc(versions, func(v configVersion) bool { return v.Zxid == r.zxid }); at >= 0 {
		return versions[at], nil
	}
	detail := fmt.Sprintf("this request was applied at zxid %v, but its version is no longer in the history", r.zxid)
	return configVersion{}, cmp.Or(err, error(problem.Of(wire.CodeAlreadyApplied, detail)))
}
