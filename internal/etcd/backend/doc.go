// Package backend is the interface between a server and its etcd port. It keeps gRPC out of package
// server, and lets the simulation drive etcd clients without it.
//
// Errors are of type [*znode.Error], with a [wire.Code] or one of package kv, or a context's error.
package backend
