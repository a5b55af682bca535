package mirrorcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

type MirrorsRecord struct {
	Mirrors []MirrorRecord `json:"mirrors"` // the mirrored subtrees
}

type MirrorRecord struct {
	Path          string        `json:"path"`               // the mirrored subtree
	State         standby.State `json:"state"`              // the mirror's state
	SourceCluster string        `json:"source_cluster"`     // the source's cluster ID
	SourcePath    string        `json:"source_path"`        // the source's subtree
	SourceZxid    string        `json:"source_zxid"`        // the source transaction that the copy has reached
	LagMS         *int64        `json:"lag_ms,omitempty"`   // the lag, if it is known; can be 0
	Resyncs       int64         `json:"resynchronizations"` // the number of resynchronizations
	Problem       string        `json:"problem,omitempty"`  // the mirror's current problem
	Fence         string        `json:"fence,omitempty"`    // the promotion's fence, in hexadecimal
	// CurrentAsOfMS is the time at which the copy was last known to be current; only after a
	// promotion.
	CurrentAsOfMS  int64  `json:"current_as_of_ms,omitempty"`
	PromotionLagMS *int64 `json:"promotion_lag_ms,omitempty"` // the lag at the promotion; can be 0
	Lossless       bool   `json:"lossless,omitempty"`         // true if the promotion lost no writes
	// Failover is true if the promotion was recorded as a failover, so that a mirror makes the
	// source read-only.
	Failover     bool `json:"failover,omitempty"`
	CopiesAccess bool `json:"copies_access,omitempty"` // true if the mirror also copies users and roles
	// Revoked is the access that was revoked in the standby but not in the source.
	Revoked []string `json:"revoked,omitempty"`
	// MovedTo is the address of the cluster that takes over; only on a former source.
	MovedTo string `json:"moved_to,omitempty"`
	// DirectWrites is the number of client writes that the standby rejected.
	DirectWrites    int64              `json:"direct_writes"`
	LastDirectWrite *DirectWriteRecord `json:"last_direct_write,omitempty"` // the last of those writes

	of wire.MirrorState
}

type DirectWriteRecord struct {
	Path   string `json:"path"`           // the path that the client tried to write
	User   string `json:"user,omitempty"` // the client's user
	TimeMS int64  `json:"time_ms"`        // the time of the attempt
}

func newMirrorsRecord(mirrors ...wire.MirrorState) *MirrorsRecord {
	all, now := &MirrorsRecord{[]MirrorRecord{}}, time.Now()
	for _, m := range mirrors {
		r := MirrorRecord{
			Path: m.Path, State: standby.StateOf(&m, now), SourceCluster: m.Source.String(), SourcePath: m.SourcePath,
			SourceZxid: m.Checkpoint.Zxid.String(), Resyncs: m.Resyncs, Problem: m.Problem, DirectWrites: m.Rejected, CopiesAccess: m.Access,
			Revoked: m.Revoked, Failover: m.Failover && !m.Outgoing(), of: m,
		}
		if lag, known := standby.Lag(&m, now); known {
			r.LagMS = new(lag.Milliseconds())
		}
		switch {
		case m.Outgoing():
			r.MovedTo = m.Successor.Address
		case m.Drained:
			r.Fence, r.CurrentAsOfMS, r.PromotionLagMS, r.Lossless = m.Fence.String(), m.PromotedMS, new(int64(0)), true
		case m.Phase != wire.MirrorStandby:
			r.Fence, r.CurrentAsOfMS = m.Fence.String(), m.SyncedMS
			if m.PromotedMS != 0 && m.SyncedMS != 0 {
				r.PromotionLagMS = new(max(m.PromotedMS-m.SyncedMS, 0))
			}
		}
		if m.Rejected > 0 {
			r.LastDirectWrite = &DirectWriteRecord{m.RejectedPath, m.RejectedUser, m.RejectedMS}
		}
		all.Mirrors = append(all.Mirrors, r)
	}
	return all
}

func (all *MirrorsRecord) PrintText(o *render.Output) {
	if len(all.Mirrors) == 0 {
		o.Printf("No mirrors\n")
	}
	for _, r := range all.Mirrors {
		o.Printf("%s: %s\n", r.Path, string(r.State))
		line := func(shown bool, name, format string, args ...any) {
			if shown {
				o.Printf("  %-15s%s\n", name, fmt.Sprintf(format, args...))
			}
		}
		line(r.of.Outgoing(), "successor", "%s at %s", r.of.Successor.Path, r.MovedTo)
		line(r.State == standby.Switching, "problem", "read-only until cox mirror switch finishes; run it again if it was interrupted, or add --undo")
		line(r.State == standby.Superseded, "problem", "outdated; if cox mirror switch was interrupted, run it again")
		line(r.State == standby.Superseded, "to fail back", "save unmirrored writes with cox --stale export; cox mirror reset here discards them")
		line(!r.of.Outgoing(), "source", "%s in cluster %s", r.SourcePath, r.SourceCluster)
		line(!r.of.Outgoing(), "source zxid", "%s", r.SourceZxid)
		line(!r.of.Checkpoint.Complete(), "copied up to", "%s", r.of.Checkpoint.Next)
		if r.LagMS != nil {
			line(true, "lag", "%v", time.Duration(*r.LagMS)*time.Millisecond)
		}
		line(r.CopiesAccess && r.of.Phase == wire.MirrorStandby, "users", "copied by mirror run --access")
		for _, name := range r.Revoked {
			line(true, "revoked here", "%s; revoke it in the other cluster too, and do not reuse the name while it is listed", name)
		}
		line(r.Resyncs > 0, "resyncs", "%d", r.Resyncs)
		line(r.Problem != "", "problem", "%s", r.Problem)
		line(r.Problem == "" && r.State == standby.Stalled, "problem", "no recent checkpoint; check that cox mirror run is running")
		line(r.State == standby.Promoting, "problem", "the promotion is unfinished; run cox mirror switch or promote again")
		line(r.Failover, "failover", "recorded; a running mirror with all permissions in the source makes it read-only")
		line(standby.Unconfirmed(&r.of), "to confirm", "repeat cox mirror promote --from when the source returns, or run cox mirror source-gone")
		line(r.Fence != "", "fences above", "%s", r.Fence)
		line(r.Fence != "", "last current", "%s", r.lastCurrent())
		line(r.DirectWrites > 0, "direct writes", "%s", mirror.DirectWrites(&r.of))
	}
}

// lastCurrent describes when a promoted standby was last current, and which writes it may lack.
func (r *MirrorRecord) lastCurrent() string {
	if r.CurrentAsOfMS == 0 {
		return "never; any write to the source may be lost"
	}
	when := time.UnixMilli(r.CurrentAsOfMS).UTC().Format(time.RFC3339)
	if r.Lossless {
		return when + ", at the switch-over; only ephemeral nodes stayed behind"
	}
	if r.PromotionLagMS != nil {
		when += fmt.Sprintf(", %v before the promotion", time.Duration(*r.PromotionLagMS)*time.Millisecond)
	}
	return when + "; later writes to the source are lost"
}

// mirrorStatus prints the mirrors that overlap path. With --max-lag, it fails unless there is a
// standby and every standby is following within that lag.
func mirrorStatus(c *command.Call, path string) error {
	var maxLag time.Duration
	text, checked := c.Values["max-lag"]
	if checked {
		var err error
		if maxLag, err = parse.Duration(text); err != nil {
			return c.Misuse("--max-lag: %v", err)
		}
	}
	cl, err := c.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	mirrors, err := plumbing.Mirrors(ctx, cl, path)
	if err != nil {
		return err
	}
	// Listing the mirrors under "/" needs no permission and omits those that the user cannot read.
	// If the list is empty and the root is unreadable, say that some may be hidden.
	if len(mirrors) == 0 && path == "/" {
		if _, _, err := cl.Exists(ctx, path); err != nil {
			c.Out.Note("mirrors whose root you cannot read are not shown")
		}
	}
	all := newMirrorsRecord(mirrors...)
	if err := c.Print(all); err != nil || !checked {
		return err
	}
	err = errors.New("there is no standby")
	for _, r := range all.Mirrors {
		switch {
		case r.State == standby.Promoted:
		case r.LagMS != nil && *r.LagMS > maxLag.Milliseconds():
			return fmt.Errorf("%s lags by more than %v", r.Path, maxLag)
		case r.LagMS == nil || r.State == standby.Resynchronizing || r.Problem != "":
			return fmt.Errorf("%s is %s", r.Path, r.State)
		default:
			err = nil
		}
	}
	return err
}
