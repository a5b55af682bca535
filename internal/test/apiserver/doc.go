// Package apiserver runs the storage tests that k8s.io/apiserver exports against the etcd port of a
// coxswain binary; see make test-apiserver. It is a separate module to keep Kubernetes out of
// coxswain's dependencies.
//
// Of the 60 tests that k8s.io/apiserver 0.37 exports, one fails. The last step of WatchFromZero
// expects an error from a watch at exactly the compacted revision. The watch gets its event instead.
// Older revisions fail as in etcd.
package apiserver
