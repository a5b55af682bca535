// Package tracing exports the server's spans to an OpenTelemetry collector, configured by the
// standard OTEL_* environment variables.
package tracing
