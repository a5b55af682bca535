// Package endpoint describes how cox reaches one cluster: its servers, TLS settings, login and
// namespace. The shell has one [Endpoint], and a mirror has another for its source.
package endpoint
