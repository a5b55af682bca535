// Package clients provides the Python and TypeScript packages to tests, built and installed as users
// get them.
package clients
