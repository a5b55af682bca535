// Package writekey carries a write's idempotency key in a context. The client sends it, and recipes
// derive unique names from it, so that a retry is the same write.
package writekey
