// Package redirect tracks the clients that were sent to another server because their restored
// watches did not fit in memory.
package redirect
