// Package standby derives a standby's state and lag from its mirror record, for cox and the servers.
package standby
