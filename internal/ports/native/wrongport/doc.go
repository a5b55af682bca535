// Package wrongport recognizes clients that connect to the client port with another protocol, and
// says which address they should use.
package wrongport
