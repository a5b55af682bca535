package memlimit

import "github.com/coxswain-io/coxswain/internal/service/budget"

// RecoveryShare sets when overload.Memory stops reporting a shortage: once 1/RecoveryShare of the
// memory available for data is free.
const RecoveryShare = 10

// With less than 1/criticalShare of the memory limit free, the garbage collector cannot keep the
// process within the limit.
const criticalShare = 5

// Critical reports whether used is dangerously close to the memory limit.
func Critical(used, limit uint64) bool { return limit > 0 && used > limit-limit/criticalShare }

// A Reading is one measurement of the memory, in bytes.
type Reading struct {
	Limit        uint64
	Usable       uint64 // the part of Limit that may be in use
	Used         uint64
	Data         uint64 // the data's part of Used
	Clients      uint64 // the clients' part of Used
	StandbyFloor uint64 // size that the data may always reach, so that a mirror's copy fits
	Low          bool   // overload.Memory reports a shortage
}

// A Judge decides whether memory is full, in which case the server stops writes. Low memory alone
// is not enough, because something other than the stored data may be the cause. The data must also
// have reached the size Floor.
type Judge struct {
	Full  bool
	Floor uint64 // the size that the data may reach although memory is low

	// roomyData is the size of the data at the latest reading in which the share of memory that
	// clients may not reserve was entirely free.
	roomyData uint64
	calm      Reading // latest reading without a shortage
	peakData  uint64  // largest size of the data since writes were last accepted
}

// Update sets Full and Floor from a new reading.
func (j *Judge) Update(m Reading) {
	j.peakData = max(j.peakData, m.Data)
	j.Floor = max(j.floorBesideClients(m), j.floorDuringSpike(m), m.StandbyFloor)
	j.Full = m.Low && m.Data >= j.Floor
}

// floorBesideClients returns the size that the data may reach while clients cause the shortage, or
// 0 if they do not. The data may then grow into the share of memory that clients are not allowed to
// reserve. Otherwise clients could stop writes permanently, because they can use more memory than
// they are charged for, and it is never reclaimed.
func (j *Judge) floorBesideClients(m Reading) uint64 {
	withheld := m.Limit / budget.WithheldShare
	if m.Used+withheld <= m.Usable {
		j.roomyData = m.Data
	}
	switch {
	case m.Used >= m.Usable-m.Usable/RecoveryShare+m.Clients:
		return 0
	case j.Full:
		// Use a lower floor once writes have stopped, so that they do not keep resuming and
		// stopping.
		return j.roomyData + withheld - withheld/2
	}
	return j.roomyData + withheld
}

// floorDuringSpike returns the size that the data may reach during a temporary shortage with
// another cause, such as a burst of HTTP connections. It lets the data grow a little, and if writes
// stop anyway, it lets them resume after the spike. They could otherwise stay stopped for good,
// because the data alone may leave less memory free than is normally required to resume.
//
// For example, if a spike takes the total above 683 MiB of a 1 GiB limit, the data may still grow by
// what was last measured as free, at most 32 MiB. A total above 819 MiB ends that allowance, and
// stopped writes resume below 666 MiB. These totals exclude the history and the clients' first 64 MiB.
func (j *Judge) floorDuringSpike(m Reading) uint64 {
	allowance := m.Limit / budget.WithheldShare
	if j.Full && !j.hasRecovered(m, allowance/2) {
		return 0
	}
	j.peakData = m.Data
	if m.Used < m.Usable {
		j.calm = m
	}
	// Allow no growth if memory is critically low, or if even the last reading without a shortage
	// exceeds Usable, which happens if the limit has been lowered since.
	if Critical(m.Used, m.Limit) || j.calm.Used >= m.Usable {
		return 0
	}
	return j.calm.Data + min(m.Usable-j.calm.Used, allowance)
}

// hasRecovered reports whether a full server has margin bytes free again. Deleted bytes count only
// once they reach 1/RecoveryShare of the usable memory; otherwise writes would stop and resume
// after every few deletes.
func (j *Judge) hasRecovered(m Reading, margin uint64) bool {
	if deleted := j.peakData - m.Data; deleted < m.Usable/RecoveryShare {
		margin += deleted
	}
	return m.Used+margin <= m.Usable
}
