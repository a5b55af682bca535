// Package clockpause decides when the cluster clock and session timeouts pause, because clients
// need more time to reconnect: after a server failure, or after a freeze during a ZooKeeper
// migration.
package clockpause
