// Package renewal tests that a secured cluster and its clients outlive their credentials. It follows
// the steps of docs/security.md with real processes, and shortens each certificate to seconds.
package renewal
