// Package inprocess declares what the server offers the HTTP gateway beyond the native protocol.
// Neither of them imports the other, so both compile against this package.
package inprocess
