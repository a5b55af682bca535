package server

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/overload"
)

const (
	connectionsMaxDefault      = 20_000    // about 30 kB each when idle
	watchesMaxDefault          = 5_000_000 // about 400 bytes each
	requestsInFlightMaxDefault = 500_000   // about 600 bytes of overhead each
	bytesInFlightMaxDefault    = 1 << 30

	// diskWatermarkDefault covers eight log segments. Dragonboat preallocates them, and failing to
	// do so is fatal.
	diskWatermarkDefault = 512 << 20

	// slowLogDefault is longer than a leader election takes. With a lower threshold, every request
	// that waited for an election would be reported as slow, flooding the server log.
	slowLogDefault = time.Second

	// descriptorsReserved is the number of file descriptors withheld from clients: just over 256
	// for Raft, about 20 for the log and snapshots, 32 for the admin port, and
	// [connlimit.SpareDescriptors] for connections that arrive over a limit.
	descriptorsReserved = 384

	// connectionsMin is the least number of descriptors that must be left for clients.
	connectionsMin = 64
)

// limits holds the fields of [Config] that can change at run time. Each server checks these limits
// locally, before it proposes anything; packages znode, session and state define the limits that
// Apply enforces.
type limits struct {
	ConnectionsMax, ConnectionsPerAddressMax, ConnectionsPerUserMax int
	SessionsPerUserMax, WatchesMax, WatchesPerConnectionMax         int
	RequestsInFlightMax, BytesInFlightMax                           int64
	DiskWatermark, MemoryLimit                                      uint64
	SlowLog                                                         time.Duration
	leaderRank                                                      uint
	mayLead                                                         bool
	preferredLeaders                                                string // the list as text
	// descriptors is the number of file descriptors available to clients.
	descriptors int
}

func (c *Config) limits() *limits {
	return &limits{
		c.ConnectionsMax, c.ConnectionsPerAddressMax, c.ConnectionsPerUserMax, c.SessionsPerUserMax, c.WatchesMax,
		c.WatchesPerConnectionMax, c.RequestsInFlightMax, c.BytesInFlightMax, c.DiskWatermark, c.MemoryLimit, c.SlowLog, c.leaderRank(),
		c.mayLead(), fmt.Sprint(c.PreferredLeaders), c.descriptors,
	}
}

// validateLimits checks the fields that [Server.SetLimits] uses, and fills in their defaults.
func (c *Config) validateLimits() error {
	if c.ConnectionsMax < 0 {
		return fmt.Errorf("invalid limit of %d client connections; use a positive number, or 0 for the default", c.ConnectionsMax)
	}
	if min(c.ConnectionsPerAddressMax, c.ConnectionsPerUserMax, c.SessionsPerUserMax, c.WatchesMax, c.WatchesPerConnectionMax, int(c.RequestsInFlightMax), int(c.BytesInFlightMax)) < 0 {
		return errors.New("a server limit is negative; use a positive number, or 0 for the default")
	}
	c.ConnectionsMax = cmp.Or(c.ConnectionsMax, connectionsMaxDefault)
	c.WatchesMax = cmp.Or(c.WatchesMax, watchesMaxDefault)
	c.WatchesPerConnectionMax = cmp.Or(c.WatchesPerConnectionMax, watch.MaxPerWatcher)
	c.RequestsInFlightMax = cmp.Or(c.RequestsInFlightMax, requestsInFlightMaxDefault)
	c.BytesInFlightMax = cmp.Or(c.BytesInFlightMax, bytesInFlightMaxDefault)
	c.DiskWatermark = cmp.Or(c.DiskWatermark, diskWatermarkDefault)
	c.SlowLog = cmp.Or(c.SlowLog, slowLogDefault)
	if c.MemoryLimit > 0 {
		if c.MemoryLimit < overload.MemoryLimitMin {
			return fmt.Errorf("memory limit %s is too low: the server needs at least %s", binaryBytes(c.MemoryLimit), binaryBytes(overload.MemoryLimitMin))
		}
		c.BytesInFlightMax = min(c.BytesInFlightMax, int64(c.MemoryLimit/requestsShare))
	}
	return nil
}

// boundConnections lowers ConnectionsMax to fit the open file limit, because the process must exit
// if the Raft log cannot open a file. It returns a message if it lowered a configured value.
func (c *Config) boundConnections() (message string, err error) {
	limit, err := c.openFiles()
	if err != nil {
		return "", fmt.Errorf("cannot read the open file limit: %w", err)
	}
	reserved := descriptorsReserved + uint64(max(0, c.OtherFiles))
	if limit < reserved+connectionsMin {
		return "", fmt.Errorf("the open file limit is %d, but the server needs at least %d: raise the limit (ulimit -n, LimitNOFILE)",
			limit, reserved+connectionsMin)
	}
	available := limit - reserved
	c.descriptors = int(min(available, math.MaxInt32))
	if uint64(c.ConnectionsMax) <= available {
		return "", nil
	}
	if c.ConnectionsMax != connectionsMaxDefault {
		message = fmt.Sprintf("fewer connections than configured: %d instead of %d, because the open file limit is %d "+
			"(ulimit -n, LimitNOFILE)", available, c.ConnectionsMax, limit)
	}
	c.ConnectionsMax = int(available)
	return message, nil
}

// openFiles returns the open file limit of the process.
func openFiles() (uint64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, err
	}
	return uint64(limit.Cur), nil
}
