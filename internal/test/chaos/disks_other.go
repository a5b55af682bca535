//go:build !linux

package chaos

import "errors"

func mountDisk(string) error {
	return errors.New("small file systems in memory are made on Linux only")
}

func unmountDisk(string) error { return nil }

type volume struct{}

func mountVolume(string) (*volume, error) { return nil, errors.ErrUnsupported }
func (*volume) cutPower() error           { return errors.ErrUnsupported }
func (*volume) close() error              { return nil }

// lacking says what this machine lacks for a kind of fault; "" if nothing.
func lacking(k Kind) string {
	if k.needsNetwork() || k.needsStrace() || k.area == disk || k.Name == "overfull" {
		return "not Linux"
	}
	return ""
}
