// Package juteclient is a client of ZooKeeper's protocol that does exactly what a test wants: it sends no pings, and nothing again.
package juteclient
