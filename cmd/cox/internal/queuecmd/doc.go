// Package queuecmd defines the verb queue.
package queuecmd
