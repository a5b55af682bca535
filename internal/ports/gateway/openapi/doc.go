// Package openapi builds the HTTP gateway's OpenAPI document from a list of operations. It derives
// the schemas from the Go types that the handlers decode and encode, and their descriptions from
// the comments of those types' fields, which the gateway's tests copy into descriptions.go.
package openapi
