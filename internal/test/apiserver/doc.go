// Package apiserver runs the storage tests that k8s.io/apiserver exports against the etcd port of a
// coxswain binary; see make test-apiserver. It is a separate module to keep Kubernetes out of
// coxswain's dependencies.
package apiserver
