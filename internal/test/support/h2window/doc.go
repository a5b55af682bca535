// Package h2window reads the flow control windows that an HTTP/2 server really grants.
package h2window
