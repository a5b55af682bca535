// Package wholefile writes files atomically: a file appears under its name only once it is complete
// and synced to disk.
package wholefile
