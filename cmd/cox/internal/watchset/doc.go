// Package watchset holds the watches of a session that outlast the commands that set them, and
// prints their events in transaction order.
package watchset
