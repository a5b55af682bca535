// Package problem defines the errors that the HTTP gateway sends as RFC 9457 problem documents, and
// maps the service's error codes to HTTP statuses.
package problem
