// Package etcdpeer tests the etcd port against etcd itself, and with etcd's own programs. The tests
// need the interop tag; see make suite NAME=etcd.
package etcdpeer
