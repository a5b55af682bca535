package memlimit

import "github.com/coxswain-io/coxswain/internal/budget"

// RecoveryShare is the part of the memory for data that overload.Memory wants free before writes
// resume, as a divisor.
const RecoveryShare = 10

// criticalShare divides the memory limit. With less than that free, the collector cannot hold the
// limit.
const criticalShare = 5

// Critical reports whether used is about to break a memory limit.
func Critical(used, limit uint64) bool { return limit > 0 && used > limit-limit/criticalShare }

// A Reading is one measurement of the memory, in bytes.
type Reading struct {
	Limit        uint64
	Usable       uint64 // the part of Limit that may be in use
	Used         uint64
	Data         uint64 // the data's part of Used
	Clients      uint64 // the clients' part of Used
	StandbyFloor uint64 // the size that the data may reach for the sake of a standby
	Low          bool   // according to overload.Memory
}

// Judge decides whether the memory is full, which stops writes. A shortage is not enough, because
// the data may not be its cause: the data must also have reached every floor.
type Judge struct {
	Full  bool
	Floor uint64 // the size that the data may reach although memory is low

	roomyData uint64  // the size of the data when clients last had room
	calm      Reading // the latest one without a shortage
	peakData  uint64  // the largest size of the data since writes last were accepted
}

// Update sets Full and Floor from a new reading.
func (j *Judge) Update(m Reading) {
	j.peakData = max(j.peakData, m.Data)
	j.Floor = max(j.floorBesideClients(m), j.floorDuringSpike(m), m.StandbyFloor)
	j.Full = m.Low && m.Data >= j.Floor
}

// floorBesideClients gives the data the part that was withheld from clients, while they are the cause
// of a shortage. They can use more than they are charged, and are never taken back, so they could
// otherwise stop writes for good.
func (j *Judge) floorBesideClients(m Reading) uint64 {
	withheld := m.Limit / budget.WithheldShare
	if m.Used+withheld <= m.Usable {
		j.roomyData = m.Data
	}
	switch {
	case m.Used >= m.Usable-m.Usable/RecoveryShare+m.Clients:
		return 0
	case j.Full: // hysteresis
		return j.roomyData + withheld - withheld/2
	}
	return j.roomyData + withheld
}

// floorDuringSpike lets the data grow a little while other memory causes a shortage, such as a burst of
// HTTP connections. If writes stop anyway, it resumes them after the spike. They could otherwise stop
// for good, because the data alone may leave less free than a recovery needs.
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
	if Critical(m.Used, m.Limit) || j.calm.Used >= m.Usable { // the latter after lowering the limit
		return 0
	}
	return j.calm.Data + min(m.Usable-j.calm.Used, allowance)
}

// hasRecovered reports whether a full server has margin bytes free again. Deletes count only once they
// amount to a recovery, or writes would stop and resume with every few of them.
func (j *Judge) hasRecovered(m Reading, margin uint64) bool {
	if deleted := j.peakData - m.Data; deleted < m.Usable/RecoveryShare {
		margin += deleted
	}
	return m.Used+margin <= m.Usable
}
