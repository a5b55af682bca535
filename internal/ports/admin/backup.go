package admin

import (
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/server"
)

// backupStallMax is the timeout for each write of a backup, of up to 256 KiB, to the client. A
// stalled backup must be aborted because the server keeps old versions of nodes until it ends.
const backupStallMax = time.Minute

// backupHandler streams a backup. If the backup fails before its first byte, the response is a
// [Failure]. If it fails later, the connection is aborted, which leaves the backup truncated.
func backupHandler(s *server.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		out := &backupWriter{w: w, control: http.NewResponseController(w)}
		// Clear the read deadline. It would otherwise cancel the request's context during a long
		// backup.
		err := out.control.SetReadDeadline(time.Time{})
		if err == nil {
			err = s.Backup(r.Context(), out)
		}
		switch {
		case err == nil:
		case out.begun:
			panic(http.ErrAbortHandler)
		default:
			replyJSON(w, http.StatusServiceUnavailable, Failure{err.Error()})
		}
	}
}

// backupWriter renews the write deadline for each write, because a backup may take longer than the
// server's write timeout.
type backupWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	begun   bool
}

func (b *backupWriter) Write(p []byte) (int, error) {
	if !b.begun {
		b.begun = true
		b.w.Header().Set("Content-Type", "application/octet-stream")
	}
	if err := b.control.SetWriteDeadline(time.Now().Add(backupStallMax)); err != nil {
		return 0, err
	}
	return b.w.Write(p)
}
