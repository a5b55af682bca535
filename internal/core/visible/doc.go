// Package visible decides which nodes and watch events a client may see.
package visible
