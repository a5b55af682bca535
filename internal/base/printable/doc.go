// Package printable quotes text in the same way with every Go version.
//
// The standard library treats a character as printable once its Unicode tables contain it. Go 1.26
// has Unicode 15.0 and Go 1.27 has 17.0, so they quote newer characters differently. Apply stores
// its error messages with its replies, where such a difference would make the replicas diverge.
// This package therefore stays at Unicode 15.0.
package printable
