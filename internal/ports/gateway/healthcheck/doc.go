// Package healthcheck probes the health of services that cannot report it themselves.
//
// Checks are written by users and make this machine open connections, so a [Prober] connects only
// to addresses that the operator has allowed. It checks each address at dial time, after name
// resolution, and does not follow redirects. A failed probe yields a short reason, never the
// response's content.
//
// All methods are safe for concurrent use. The package starts no goroutines.
package healthcheck
