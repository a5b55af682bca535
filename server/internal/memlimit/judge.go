package memlimit

import "github.com/coxswain-io/coxswain/internal/budget"

// RecoveryShare is a divisor: overload.Memory resumes writes once 1/RecoveryShare of the memory for
// data is free.
const RecoveryShare = 10

// criticalShare is a divisor: with less than 1/criticalShare of the memory limit free, the garbage
// collector cannot keep the process within the limit.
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
	StandbyFloor uint64 // size that the data may always reach, to accommodate a standby
	Low          bool   // overload.Memory reports a shortage
}

// A Judge decides whether memory is full, which stops writes. A shortage is not enough, because the
// data may not be its cause. The data must also have reached Floor, the largest of several
// guaranteed sizes.
type Judge struct {
	Full  bool
	Floor uint64 // the size that the data may reach although memory is low

	roomyData uint64  // size of the data when the memory withheld from clients was last free
	calm      Reading // latest reading without a shortage
	peakData  uint64  // largest size of the data since writes were last accepted
}

// Update sets Full and Floor from a new reading.
func (j *Judge) Update(m Reading) {
	j.peakData = max(j.peakData, m.Data)
	j.Floor = max(j.floorBesideClients(m), j.floorDuringSpike(m), m.StandbyFloor)
	j.Full = m.Low && m.Data >= j.Floor
}

// floorBesideClients lets the data grow into the memory that is withheld from clients, as long as
// clients cause the shortage. Clients can use more than they are charged, and their memory is never
// reclaimed, so they could otherwise stop writes permanently.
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

// floorDuringSpike lets the data grow a little while something else causes a shortage, such as a
// burst of HTTP connections. If writes stop anyway, it resumes them after the spike. They could
// otherwise stop permanently, because the data alone may leave less memory free than recovery
// requires.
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
	// calm exceeds Usable if the limit has been lowered since.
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
