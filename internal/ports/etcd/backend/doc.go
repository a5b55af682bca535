// Package backend is the interface between a server and its etcd port. It keeps gRPC out of package
// server, and lets the simulation drive etcd clients without it.
//
// Each error is either a context's error or a [*znode.Error], whose code is a [wire.Code] or one of
// the codes in package kv.
package backend
