// Package wholefile reads and writes files in one piece. A written file appears under its name only
// once it is complete and synced to disk.
package wholefile
