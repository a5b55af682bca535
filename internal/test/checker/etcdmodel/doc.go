// Package etcdmodel is a model of etcd's keys and leases, with which the simulation compares a
// cluster. It shares no code with the service.
package etcdmodel
