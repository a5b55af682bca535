// Package certificates issues TLS certificates for tests.
package certificates
