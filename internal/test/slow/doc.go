// Package slow keeps expensive tests out of the edit loop.
package slow
