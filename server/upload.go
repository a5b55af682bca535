package server

import (
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
)

// uploader holds what the uploads of one server share.
type uploader struct {
	writer proposer.Writer // never closes, because a write may outlast its connection by hangUpGrace
	opened uint64          // number of the latest upload; guarded by the proposer's lock

	resumer uint64 // number of the latest upload that tried to resume; used only by the scheduler
}

func newUploader() *uploader {
	return &uploader{writer: proposer.Writer{Closed: func() bool { return false }, Blocked: func(bool) {}}}
}

// upload sends a held write of any protocol in parts, from the end of its request to the front. It
// implements [tenant.Upload], and is used only by the scheduler's goroutine.
type upload struct {
	caller  *caller
	request []byte
	user    string
	key     string // identifies the write across retries; may be empty

	number   uint64 // 0 unless the upload is open
	sent     int
	resuming bool // sent is unknown until the command that opens the upload has been applied
}

// started reports whether the state holds parts of the request. u may be nil.
func (u *upload) started() bool { return u != nil && u.sent > 0 }

// Poll resumes an abandoned attempt at the same write, if there is one. It pauses u while such an
// attempt is still being uploaded, so that the request crosses the network only once.
func (u *upload) Poll() (sent int, paused bool) {
	c := u.caller
	self := c.replica.header()
	var resume func(*batch)
	c.replica.read(func(st *store) {
		if u.resuming {
			var opened bool
			u.sent, opened = st.Uploaded(self, u.number)
			u.resuming = !opened
		}
		paused = st.UploadPrecedes(self, u.number, u.user, u.key)
		if u.number != 0 || paused {
			return
		}
		from, found := st.FindResumable(u.user, u.request)
		if !found {
			return
		}
		// Writes with equal values match the same parts. If several tried to resume them at once, all
		// but one would open an empty upload, and could exceed the number of open uploads.
		_, decided := st.Uploaded(self, c.uploader.resumer)
		paused = c.uploader.resumer != 0 && !decided
		if !paused {
			resume = func(b *batch) { b.Commands.ResumeUpload(u.assignNumber(), u.user, u.key, from) }
		}
	})
	if resume != nil {
		u.resuming = true
		c.proposer.Add(resume)
		c.uploader.resumer = u.number
	}
	return u.sent, paused || u.resuming
}

// Send proposes the next part.
func (u *upload) Send(permit *bulk.Permit) {
	end := len(u.request) - u.sent
	u.caller.proposeWrite(&u.caller.uploader.writer, 0, waiter{permit: permit}, func(b *batch) {
		if u.number == 0 {
			b.Commands.OpenUpload(u.assignNumber(), u.user, u.key)
		}
		b.Commands.Part(u.number, u.sent, u.request[end-permit.Bytes():end])
	})
	u.sent += permit.Bytes()
}

// assignNumber runs under the proposer's lock, so that uploads open in the order of their numbers.
func (u *upload) assignNumber() uint64 {
	u.caller.uploader.opened++
	u.number = u.caller.uploader.opened
	return u.number
}

// join ends a started upload. It returns the front of the request, which the next command in b must
// carry.
func (u *upload) join(b *batch) (front []byte) {
	b.Commands.Join(u.number, u.sent)
	u.number = 0
	return u.request[:len(u.request)-u.sent]
}

// Close leaves the parts for a retry to resume, unless they have been joined.
func (u *upload) Close() {
	if u.number != 0 {
		u.caller.proposer.Add(func(b *batch) { b.Commands.CloseUpload(u.number) })
	}
}
