// Package hostport validates the addresses of service instances. It is separate from package layout,
// which belongs to the deterministic core and cannot import net.
package hostport
