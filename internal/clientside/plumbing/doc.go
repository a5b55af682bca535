// Package plumbing contains the client requests and operations that only this module uses: those of
// mirrors, imports and the recipes. They are functions here, rather than part of package client, so
// that they can follow the protocol without breaking applications.
package plumbing
