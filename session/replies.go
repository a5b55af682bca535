package session

// replies is the queue of a session's unacknowledged replies, oldest first.
type replies struct {
	ring  []kept // nil, or its length is a power of two
	head  int    // index of the oldest reply
	count int
	bytes int    // total size of the replies
	sum   uint64 // sum of the reply hashes
}

type kept struct {
	reply []byte
	hash  uint64
}

// full reports whether further writes must be rejected. The check precedes each write, when the
// size of its reply is not known yet, so r.bytes can exceed WindowBytes by at most one reply.
func (r *replies) full() bool { return r.count >= Window || r.bytes >= WindowBytes }

// footprint estimates the memory of the replies.
func (r *replies) footprint() int { return r.bytes + r.count*tombstoneReplyBytes }

func (r *replies) excess() int64 { return int64(max(r.footprint()-WindowShareBytes, 0)) }

// at returns the i'th oldest reply, for 0 <= i < count.
func (r *replies) at(i int) []byte { return r.ring[(r.head+i)&(len(r.ring)-1)].reply }

// all returns the replies, oldest first, in a new slice, or nil if there are none.
func (r *replies) all() [][]byte {
	if r.count == 0 {
		return nil
	}
	all := make([][]byte, r.count)
	for i := range all {
		all[i] = r.at(i)
	}
	return all
}

func (r *replies) add(seq Seq, reply []byte) {
	if r.count == len(r.ring) {
		r.resize(max(4, 2*len(r.ring)))
	}
	k := kept{reply: reply, hash: hashReply(seq, reply)}
	r.ring[(r.head+r.count)&(len(r.ring)-1)] = k
	r.count++
	r.bytes += len(reply)
	r.sum += k.hash
}

func (r *replies) dropOldest() {
	k := &r.ring[r.head]
	r.bytes -= len(k.reply)
	r.sum -= k.hash
	*k = kept{}
	r.head = (r.head + 1) & (len(r.ring) - 1)
	r.count--
	if r.count == 0 && len(r.ring) > ringKeep {
		r.ring, r.head = nil, 0
	} else if r.count < len(r.ring)/4 && len(r.ring) > ringKeep {
		r.resize(len(r.ring) / 2)
	}
}

func (r *replies) resize(slots int) {
	ring := make([]kept, slots)
	n := copy(ring[:r.count], r.ring[r.head:])
	copy(ring[n:r.count], r.ring)
	r.ring, r.head = ring, 0
}
