package server

import "github.com/coxswain-io/coxswain/internal/budget"

// A memoryReading is one measurement of the memory, in bytes.
type memoryReading struct {
	limit        uint64
	usable       uint64 // the part of limit that may be in use
	used         uint64
	data         uint64 // the data's part of used
	clients      uint64 // the clients' part of used
	standbyFloor uint64 // see resources.standbyFloor
	low          bool   // according to overload.Memory
}

// memoryJudge decides whether the memory is full, which stops writes. A shortage is not enough, because
// the data may not be its cause: the data must also have reached every floor.
type memoryJudge struct {
	full  bool
	floor uint64 // the size that the data may reach although memory is low

	roomyData uint64        // the size of the data when clients last had room
	calm      memoryReading // the latest one without a shortage
	peakData  uint64        // the largest size of the data since writes last were accepted
}

func (j *memoryJudge) update(m memoryReading) {
	j.peakData = max(j.peakData, m.data)
	j.floor = max(j.floorBesideClients(m), j.floorDuringSpike(m), m.standbyFloor)
	j.full = m.low && m.data >= j.floor
}

// floorBesideClients gives the data the part that was withheld from clients, while they are the cause
// of a shortage. They can use more than they are charged, and are never taken back, so they could
// otherwise stop writes for good.
func (j *memoryJudge) floorBesideClients(m memoryReading) uint64 {
	withheld := m.limit / budget.WithheldShare
	if m.used+withheld <= m.usable {
		j.roomyData = m.data
	}
	switch {
	case m.used >= m.usable-m.usable/recoveryShare+m.clients:
		return 0
	case j.full: // hysteresis
		return j.roomyData + withheld - withheld/2
	}
	return j.roomyData + withheld
}

// floorDuringSpike lets the data grow a little while other memory causes a shortage, such as a burst of
// HTTP connections. If writes stop anyway, it resumes them after the spike. They could otherwise stop
// for good, because the data alone may leave less free than a recovery needs.
func (j *memoryJudge) floorDuringSpike(m memoryReading) uint64 {
	allowance := m.limit / budget.WithheldShare
	if j.full && !j.hasRecovered(m, allowance/2) {
		return 0
	}
	j.peakData = m.data
	if m.used < m.usable {
		j.calm = m
	}
	if critical(m.used, m.limit) || j.calm.used >= m.usable { // the latter after lowering the limit
		return 0
	}
	return j.calm.data + min(m.usable-j.calm.used, allowance)
}

// hasRecovered reports whether a full server has margin bytes free again. Deletes count only once they
// amount to a recovery, or writes would stop and resume with every few of them.
func (j *memoryJudge) hasRecovered(m memoryReading, margin uint64) bool {
	if deleted := j.peakData - m.data; deleted < m.usable/recoveryShare {
		margin += deleted
	}
	return m.used+margin <= m.usable
}
