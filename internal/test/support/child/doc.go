// Package child starts server processes for tests and benchmarks and reads their logs.
package child
