package server

// SetFreeDisk replaces the measurement of free disk space.
func (c *Config) SetFreeDisk(measure func(dir string) (uint64, error)) { c.freeDisk = measure }

// Dial connects to an address on a server's network.
var Dial = dial
