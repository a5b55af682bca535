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
	calm      memoryReading // the latest one without a shortage
	otherPeak uint64        // the most memory besides the data since writes last were accepted
}

// floor returns the size that the data may reach although memory is low. full says whether writes are
// being rejected.
func (s *spikeRule) floor(m memoryReading, full bool) uint64 {
	allowance, other, short := m.limit/budget.WithheldShare, m.used-m.data, m.used >= m.usable
	if full {
		s.otherPeak = max(s.otherPeak, other)
		if short || other+allowance > s.otherPeak { // no spike has ended
			return 0
		}
	}
	s.otherPeak = other
	if !short {
		s.calm = m
	}
	if critical(m.used, m.limit) || s.calm.used >= m.usable { // the latter after lowering the limit
		return 0
	}
	return s.calm.data + min(m.usable-s.calm.used, allowance)
}
