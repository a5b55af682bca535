package server

import "github.com/coxswain-io/coxswain/internal/budget"

// A memoryReading is one measurement of the memory, in bytes.
type memoryReading struct {
	limit  uint64
	usable uint64 // the part of limit that may be in use
	used   uint64
	data   uint64 // the data's part of used
}

// spikeRule lets the data grow a little while other memory causes a shortage, such as a burst of HTTP
// connections. If writes stop anyway, it resumes them after the spike. They could otherwise stop for
// good, because the data alone may leave less free than a recovery needs.
type spikeRule struct {
	calm     memoryReading // the latest one without a shortage
	accepted uint64        // the size of the data when writes last were accepted
}

// floor returns the size that the data may reach although memory is low. full says whether writes are
// being rejected.
func (s *spikeRule) floor(m memoryReading, full bool) uint64 {
	allowance := m.limit / budget.WithheldShare
	if full {
		// Deletes do not count here: they resume writes by the hysteresis of overload.Memory.
		deleted := s.accepted - min(m.data, s.accepted)
		if m.used+deleted+allowance/2 > m.usable {
			return 0
		}
	}
	s.accepted = m.data
	if m.used < m.usable {
		s.calm = m
	}
	if critical(m.used, m.limit) || s.calm.used >= m.usable { // the latter after lowering the limit
		return 0
	}
	return s.calm.data + min(m.usable-s.calm.used, allowance)
}
