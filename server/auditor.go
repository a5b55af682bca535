package server

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// auditor writes the audit log, if one is configured.
type auditor struct {
	*env
	conns   *connections
	file    *audit.Log // nil if disabled
	failing atomic.Bool

	unclean bool       // the previous run may have lost records, and the log does not say so yet
	logged  znode.Zxid // the last zxid that it logged
}

// auditOpenName is the file in the data directory that exists while the audit log may be incomplete.
const auditOpenName = "audit.open"

func (a *auditor) open() error {
	c := &a.config
	if c.AuditLog == "" {
		return nil
	}
	if err := audit.CheckFile(c.AuditLog); err != nil {
		return fmt.Errorf("the audit log is not writable; fix that, or choose another --audit-log: %w", err)
	}
	marker := filepath.Join(c.DataDir, auditOpenName)
	if _, err := os.Stat(marker); !errors.Is(err, fs.ErrNotExist) {
		a.unclean, a.logged = true, audit.LastZxid(c.AuditLog)
	} else if err := createMarker(marker); err != nil {
		return fmt.Errorf("cannot record that the audit log is open: %w", err)
	}
	a.file = audit.Open(audit.Config{
		File: c.AuditLog, Size: int64(min(c.AuditLogSize, math.MaxInt64)), Lossless: !c.AuditOptional, Log: a.log, Changed: a.setError,
	})
	return nil
}

func (a *auditor) close() error {
	if a.file == nil {
		return nil
	}
	if err := a.file.Close(); err != nil || a.unclean {
		return err
	}
	_ = os.Remove(filepath.Join(a.config.DataDir, auditOpenName)) // a failure only causes a needless gap record
	return nil
}

// createMarker creates an empty file that survives a power failure.
func createMarker(name string) error {
	f, err := wholefile.Create(name)
	if err != nil {
		return err
	}
	return f.Finish()
}

// markGap records which writes an unclean stop may have left out of the log. last is the cluster's
// zxid once no write of the previous run can be applied any more, and before any write of this run.
func (a *auditor) markGap(last znode.Zxid) {
	if a.unclean {
		a.file.Gap(a.logged, last)
		a.unclean = false
	}
}

// setError records whether the audit log is writable; err is nil if it is. With --audit-required,
// clients are rejected while the audit log cannot be written.
func (a *auditor) setError(err error) {
	a.failing.Store(err != nil)
	p := health.Problem{
		Code: health.AuditLogFailing, Server: uint64(a.me), What: "the audit log cannot be written: recent records are buffered in memory",
		Do: fmt.Sprintf("make %s writable (%v)", a.config.AuditLog, err),
	}
	if !a.config.AuditOptional {
		p.What = "the audit log cannot be written: clients are rejected because of --audit-required"
		a.conns.setUnaudited(err != nil)
	}
	// Do this last, because it writes to the server log.
	a.problems.Set(time.Now(), err != nil, p, "the audit log can be written again")
}

// loggedIn records a login and returns the client for later records, or nil if auditing is off.
func (a *auditor) loggedIn(id session.ID, from net.Addr, who access.Identity) *audit.Client {
	if a.file == nil {
		return nil
	}
	client := &audit.Client{Session: id, Address: from.String(), User: who.User, Super: who.Super}
	if who.User != "" {
		a.file.Login(client, wire.CodeOK)
	}
	return client
}

// loginFailed counts a failed login, and records it if the credentials were wrong. user must
// be empty unless there is such a user, because any other name may be a mistyped password.
func (a *auditor) loginFailed(id session.ID, from net.Addr, user string, code wire.Code) {
	if code.Retryable() {
		a.counters.Inc(metric.Logins.With("busy"))
		return
	}
	a.counters.Inc(metric.Logins.With("failed"))
	if a.file == nil || code != wire.CodeAuthFailed {
		return
	}
	a.file.Login(&audit.Client{Session: id, Address: from.String(), User: user}, code)
}

// forgotten records that the outcome of w's write, if it has one, is unknown.
func (a *auditor) forgotten(w waiter, zxid znode.Zxid) {
	if w.etcd != nil && w.etcd.client.principal.Audit != nil && !w.etcd.renews {
		w.audit = audit.WriteOf(w.etcd.client.principal.Audit, &wire.Request{Kind: wire.Multi})
	}
	if w.audit != nil {
		a.applied(w.audit, &state.Effect{Code: wire.CodeForgotten, Zxid: zxid})
	}
}

// applied records the result of a write.
func (a *auditor) applied(w *audit.Write, e *state.Effect) {
	if e.Replayed {
		a.file.Replayed(w, e.Reply)
	} else if e.Reply == nil {
		a.file.AnsweredBriefly(w, e.Code, e.Zxid, e.Results, e.Failed)
	} else {
		a.file.Answered(w, e.Reply)
	}
}
