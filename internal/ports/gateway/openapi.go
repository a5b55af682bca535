package gateway

import (
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

var openapiRoutes = []route{{
	method: "GET", path: "/v1/openapi.json", summary: "get this OpenAPI document", public: true,
	id: "getOpenAPI", answer: getOpenAPI,
	returns: []response{{http.StatusOK, mediaJSON, json.RawMessage{}}},
}}

func getOpenAPI(r *request) error { return r.send(http.StatusOK, mediaJSON, r.gateway.description()) }

// wildcard matches a wildcard in a route's path, such as {name} or {path...}.
var wildcard = regexp.MustCompile(`\{(\w+)(?:\.\.\.)?\}`)

// describe returns the OpenAPI 3.1 document for routes.
func describe(routes []route) json.RawMessage {
	paths, types := map[string]object{}, schemas{}
	for _, r := range routes {
		path := strings.TrimSuffix(wildcard.ReplaceAllString(r.path, "{$1}"), "{$}")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(r.method)] = r.describe(types)
	}
	text, err := json.Marshal(object{
		"openapi": "3.1.0",
		"info":    object{"title": "coxswain", "version": "1", "description": "Node paths are percent-encoded and may contain slashes."},
		"paths":   paths,
		"components": object{
			"schemas": types,
			"securitySchemes": object{
				"password": object{"type": "http", "scheme": "basic"},
				"token":    object{"type": "http", "scheme": "bearer"},
			},
		},
		"security": []object{{}, {"password": []string{}}, {"token": []string{}}},
	})
	if err != nil {
		panic(err) // the document contains only encodable types
	}
	return text
}

// guardDescriptions documents the guard headers.
var guardDescriptions = map[string]string{
	holdHeader:  "write only while this hold exists; on a lock or election, affect only this hold",
	keyHeader:   "a unique key of up to 255 bytes; for at least ten minutes, retries with it apply once, on any server",
	ifMatch:     "only if the value has one of these ETags; * matches any existing value",
	ifNoneMatch: "on a read, ETags of cached copies; on a write, * to create only",
}

// responseHeaders documents the headers that a successful response may have.
var responseHeaders = map[string]string{
	"Coxswain-Zxid":       "the transaction that the response reflects",
	"Coxswain-Up-To-Date": "with level=stale: the time up to which no change is missing",
	"ETag":                "entity tag of the node or configuration value",
	"Coxswain-Version":    "of the node or configuration that was read",
}

// describe returns the route's OpenAPI operation and adds its named schemas to types.
func (r *route) describe(types schemas) object {
	operation := object{"operationId": r.id, "summary": r.summary, "parameters": r.describeParameters(), "responses": r.describeResponses(types)}
	if r.body != "" {
		content := object{mediaBinary: object{"schema": binarySchema}}
		if r.accepts != nil {
			content = object{mediaJSON: object{"schema": types.of(reflect.TypeOf(r.accepts), true)}}
		}
		operation["requestBody"] = object{"description": r.body, "content": content, "required": r.accepts != nil && !r.optional}
	}
	return operation
}

func (r *route) describeParameters() []object {
	parameters := []object{}
	add := func(in string, p param, required bool) {
		parameters = append(parameters, object{"in": in, "name": p.name, "description": p.about, "required": required, "schema": p.schema})
	}
	for _, name := range wildcard.FindAllStringSubmatch(r.path, -1) {
		add("path", param{name[1], "without a leading slash", stringSchema}, true)
	}
	for _, p := range r.params {
		add("query", p, slices.Contains([]string{"rollback", "paths", cronParam.name, rateParam.name, burstParam.name}, p.name))
	}
	if !r.public {
		add("header", param{sessionHeader, "the session secret that POST /v1/sessions returned", stringSchema}, r.session)
	}
	for _, name := range r.guards {
		add("header", param{name, guardDescriptions[name], stringSchema}, false)
	}
	if slices.ContainsFunc(r.returns, func(success response) bool { return success.media == mediaBinary }) {
		// Declare Accept for the code generators that would otherwise send no such header, and then
		// parse the raw value as JSON. Generators that derive Accept from the responses ignore this
		// parameter, as OpenAPI requires.
		schema := object{"type": "string", "default": mediaJSON}
		add("header", param{"Accept", "without this header or the as parameter, the response is the raw value", schema}, false)
	}
	if r.has(sinceParam.name) {
		add("header", param{"Last-Event-ID", "resume the stream after this event; overrides since", stringSchema}, false)
	}
	return parameters
}

func (r *route) describeResponses(types schemas) map[string]object {
	responses := map[string]object{"default": {
		"description": `an RFC 9457 problem document; this attempt changed nothing unless outcome is "unknown"`,
		"content":     object{mediaProblem: object{"schema": types.of(reflect.TypeFor[problem.Problem](), false)}},
	}}
	headers := object{}
	for name, about := range responseHeaders {
		headers[name] = object{"description": about, "schema": stringSchema}
	}
	for _, success := range r.returns {
		status := strconv.Itoa(success.status)
		if responses[status] == nil {
			responses[status] = object{"description": http.StatusText(success.status), "headers": headers, "content": map[string]object{}}
		}
		if success.media == "" {
			delete(responses[status], "content")
			continue
		}
		content, schema := responses[status]["content"].(map[string]object), types.of(reflect.TypeOf(success.value), false)
		switch other := content[success.media]; {
		case success.media == mediaEvents: // OpenAPI 3.1 has no standard way to describe events
			content[success.media] = object{"schema": stringSchema, "x-event-data": schema}
		case success.media == mediaBinary:
			content[success.media] = object{"schema": binarySchema}
		case other != nil:
			other["schema"] = object{"anyOf": []any{schema, other["schema"]}}
		default:
			content[success.media] = object{"schema": schema}
		}
	}
	return responses
}
