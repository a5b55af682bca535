package openapi

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

// The media types that the document treats specially.
const (
	mediaJSON    = "application/json"
	mediaBinary  = "application/octet-stream"
	mediaEvents  = "text/event-stream"
	mediaProblem = "application/problem+json"
)

// An Operation is one method of one resource.
type Operation struct {
	Method, Path string // Path is an OpenAPI template, such as /v1/nodes/{path}
	ID, Summary  string
	Parameters   []Parameter
	Body         string // description of the request body; empty if there is none
	Accepts      any    // a value of the JSON body's type; nil if the body is raw bytes
	Optional     bool   // the JSON body may be omitted
	Returns      []Response
}

// A Parameter is a path, query or header parameter.
type Parameter struct {
	Description string `json:"description"`
	In          string `json:"in"`
	Name        string `json:"name"`
	Required    bool   `json:"required"`
	Schema      Object `json:"schema"`
}

// A Response describes a successful response.
type Response struct {
	Status int
	Media  string // empty without a body
	Value  any    // a value of the body's type; for an event stream, of each event's data
}

// Document returns the OpenAPI 3.1 document for operations.
func Document(operations []Operation) json.RawMessage {
	paths, types := map[string]Object{}, schemas{}
	for _, o := range operations {
		if paths[o.Path] == nil {
			paths[o.Path] = Object{}
		}
		paths[o.Path][strings.ToLower(o.Method)] = o.describe(types)
	}
	text, err := json.Marshal(Object{
		"openapi": "3.1.0",
		"info":    Object{"title": "coxswain", "version": "1", "description": "Node paths are percent-encoded and may contain slashes."},
		"paths":   paths,
		"components": Object{
			"schemas": types,
			"securitySchemes": Object{
				"password": Object{"type": "http", "scheme": "basic"},
				"token":    Object{"type": "http", "scheme": "bearer"},
			},
		},
		"security": []Object{{}, {"password": []string{}}, {"token": []string{}}},
	})
	if err != nil {
		panic(err) // the document contains only encodable types
	}
	return text
}

// describe returns o as an operation object, and adds its named schemas to types.
func (o *Operation) describe(types schemas) Object {
	operation := Object{"operationId": o.ID, "summary": o.Summary, "parameters": o.Parameters, "responses": o.describeResponses(types)}
	if o.Body != "" {
		content := Object{mediaBinary: Object{"schema": binarySchema}}
		if o.Accepts != nil {
			content = Object{mediaJSON: Object{"schema": types.of(reflect.TypeOf(o.Accepts), true)}}
		}
		operation["requestBody"] = Object{"description": o.Body, "content": content, "required": o.Accepts != nil && !o.Optional}
	}
	return operation
}

// responseHeaders documents the headers that a successful response may have.
var responseHeaders = map[string]string{
	"Coxswain-Zxid":       "the transaction that the response reflects",
	"Coxswain-Up-To-Date": "with level=stale: the time up to which no change is missing",
	"ETag":                "entity tag of the node or configuration value",
	"Coxswain-Version":    "of the node or configuration that was read",
}

func (o *Operation) describeResponses(types schemas) map[string]Object {
	responses := map[string]Object{"default": {
		"description": `an RFC 9457 problem document; this attempt changed nothing unless outcome is "unknown"`,
		"content":     Object{mediaProblem: Object{"schema": types.of(reflect.TypeFor[problem.Problem](), false)}},
	}}
	headers := Object{}
	for name, about := range responseHeaders {
		headers[name] = Object{"description": about, "schema": String}
	}
	for _, success := range o.Returns {
		status := strconv.Itoa(success.Status)
		if responses[status] == nil {
			responses[status] = Object{"description": http.StatusText(success.Status), "headers": headers, "content": map[string]Object{}}
		}
		if success.Media == "" {
			delete(responses[status], "content")
			continue
		}
		content, schema := responses[status]["content"].(map[string]Object), types.of(reflect.TypeOf(success.Value), false)
		switch other := content[success.Media]; {
		case success.Media == mediaEvents: // OpenAPI 3.1 has no standard way to describe events
			content[success.Media] = Object{"schema": String, "x-event-data": schema}
		case success.Media == mediaBinary:
			content[success.Media] = Object{"schema": binarySchema}
		case other != nil:
			other["schema"] = Object{"anyOf": []any{schema, other["schema"]}}
		default:
			content[success.Media] = Object{"schema": schema}
		}
	}
	return responses
}
