package gateway

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
)

var openapiRoutes = []route{{
	method: "GET", path: "/v1/openapi.json", summary: "get this OpenAPI document", public: true,
	id: "getOpenAPI", answer: getOpenAPI,
	returns: []response{{http.StatusOK, mediaJSON, json.RawMessage{}}},
}}

func getOpenAPI(r *request) error { return r.send(http.StatusOK, mediaJSON, r.gateway.description()) }

// wildcard matches a wildcard in a route's path, such as {name} or {path...}.
var wildcard = regexp.MustCompile(`\{(\w+)(?:\.\.\.)?\}`)

// guardDescriptions documents the guard headers.
var guardDescriptions = map[string]string{
	holdHeader:  "write only while this hold exists; on a lock or election, affect only this hold",
	keyHeader:   "a unique key of up to 255 bytes; for at least ten minutes, retries with it apply once, on any server",
	ifMatch:     "only if the value has one of these ETags; * matches any existing value",
	ifNoneMatch: "on a read, ETags of cached copies; on a write, * to create only",
}

// describe returns the OpenAPI document for routes.
func describe(routes []route) json.RawMessage {
	var operations []openapi.Operation
	for _, r := range routes {
		o := openapi.Operation{
			Method: r.method, Path: strings.TrimSuffix(wildcard.ReplaceAllString(r.path, "{$1}"), "{$}"), ID: r.id, Summary: r.summary,
			Parameters: r.describeParameters(), Body: r.body, Accepts: r.accepts, Optional: r.optional,
		}
		for _, success := range r.returns {
			o.Returns = append(o.Returns, openapi.Response{Status: success.status, Media: success.media, Value: success.value})
		}
		operations = append(operations, o)
	}
	return openapi.Document(operations)
}

func (r *route) describeParameters() []openapi.Parameter {
	parameters := []openapi.Parameter{}
	add := func(in string, p param, required bool) {
		parameters = append(parameters, openapi.Parameter{In: in, Name: p.name, Description: p.about, Required: required, Schema: p.schema})
	}
	for _, name := range wildcard.FindAllStringSubmatch(r.path, -1) {
		add("path", param{name[1], "without a leading slash", openapi.String}, true)
	}
	for _, p := range r.params {
		add("query", p, slices.Contains([]string{"rollback", "paths", cronParam.name, rateParam.name, burstParam.name}, p.name))
	}
	if !r.public {
		add("header", param{sessionHeader, "the session secret that POST /v1/sessions returned", openapi.String}, r.session)
	}
	for _, name := range r.guards {
		add("header", param{name, guardDescriptions[name], openapi.String}, false)
	}
	if slices.ContainsFunc(r.returns, func(success response) bool { return success.media == mediaBinary }) {
		// Declare Accept for the code generators that would otherwise send no such header, and then
		// parse the raw value as JSON. Generators that derive Accept from the responses ignore this
		// parameter, as OpenAPI requires.
		schema := openapi.Object{"type": "string", "default": mediaJSON}
		add("header", param{"Accept", "without this header or the as parameter, the response is the raw value", schema}, false)
	}
	if r.has(sinceParam.name) {
		add("header", param{"Last-Event-ID", "resume the stream after this event; overrides since", openapi.String}, false)
	}
	return parameters
}
