// Package lease tracks one server's lease and the timeouts of its sessions. It adds locking to
// [session.Host], which defines the rules, and lets a request wait for a late renewal.
package lease
