// Package etcdpeers counts the recent activity of etcd clients by address, so that a server at a
// limit can prefer those that reconnect.
package etcdpeers
