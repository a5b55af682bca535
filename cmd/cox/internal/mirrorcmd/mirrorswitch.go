package mirrorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/endpoint"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/standby"
	"github.com/coxswain-io/coxswain/internal/standby/mirror"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	failOverHint = "add --force to use this copy as it is, and lose the writes that it lacks"
	takeBackHint = "cut off its clients and use --force --rehearsal instead of the --from options, which gives up its unmirrored writes"
)

func runSwitch(c *command.Call, path string) error {
	m, err := newMirror(c, path, true)
	if err != nil {
		return err
	}
	return switchMirror(c, m)
}

func switchMirror(c *command.Call, m *mirror.Mirror) (err error) {
	patience := mirror.Patience{Wait: mirror.WaitDefault, Force: c.Has("force")}
	if text, given := c.Values["max-wait"]; given {
		if patience.Wait, err = parse.Duration(text); err != nil {
			return c.Misuse("--max-wait: %v", err)
		}
	}
	if c.Has("undo") {
		m = m.Reversed()
	}
	err = m.Switch(c.Ctx, patience)
	if _, unfinished := errors.AsType[*mirror.UnfinishedError](err); unfinished {
		c.SetHint("run the command again, or with --undo; if one cluster is lost, mirror promote --force --from in the other gives up the writes that it lacks")
	} else if errors.Is(err, mirror.ErrHolders) {
		c.SetHint("stop that program, raise --max-wait, or add --force to proceed while it may still hold a lock, and lose its ephemeral nodes or leased keys")
	} else if errors.Is(err, mirror.ErrPendingRevocation) {
		c.SetHint("revoke that in the source too, and issue any replacement under another name; mirror switch --force revokes it in both clusters")
	}
	if err != nil {
		// Return a plain error with the same text. cox derives hints from an error's type, and here
		// they would refer to the wrong cluster or command.
		return errors.New(err.Error())
	}
	m.Notify(mirror.Event{Kind: "switched", Message: fmt.Sprintf("point the clients at %s; %s is its standby", m.Target.Address, m.Source.Address)})
	if !c.Has("undo") {
		c.Out.Note("the new standby needs a mirror: mirror run --both-ways follows a switch-over by itself")
	}
	return nil
}

// promoteMirror promotes the subtree at path, which is relative to the shell's root.
func promoteMirror(c *command.Call, path string) (err error) {
	gap := int64(mirror.SequenceGapDefault)
	if text, given := c.Values["sequence-gap"]; given {
		if gap, err = usertext.Int(text); err != nil || gap < 0 {
			return c.Misuse("--sequence-gap takes a number of at least 0, not %q", text)
		}
	}
	switch {
	case c.Has("rehearsal") && hasSourceOption(c):
		return c.Misuse("--rehearsal leaves the source alone, so it takes no --from options")
	case !c.Has("rehearsal") && !hasSourceOption(c):
		c.SetHint("add --from with the source's addresses, even if it is lost; or add --rehearsal to let both clusters accept writes")
		return errors.New("nothing was promoted: the source would stay writable")
	}
	promote := mirror.Promote
	var withSource *mirror.Mirror
	var silence error // why the source could not be reached
	if hasSourceOption(c) {
		if withSource, err = newMirror(c, path, true); err != nil {
			return err
		}
		withSource.Notify = func(mirror.Event) {}
		promote = mirror.FailOver
	}
	cl, err := c.Cluster()
	if err != nil {
		return err
	}
	before, known := describeMirror(c, cl, c.Endpoint().WholePath(path))
	hint := failOverHint
	if before.Outgoing() {
		hint = takeBackHint
	}
	// --force normally skips the check of whether the other cluster responds. It does not if this
	// cluster has already switched over to that one, which then has newer writes.
	forced := c.Has("force") && known && !before.Outgoing()
	if withSource != nil && forced && before.Phase == wire.MirrorStandby && withSource.Source.Path != before.SourcePath {
		mismatch := fmt.Sprintf("%s is a standby of %s, not of %s", before.Path, before.SourcePath, withSource.Source.Path)
		// --from-path names the wrong subtree. Fail if the source responds, because the subtree
		// that is really mirrored would stay writable there. If the source is unusable, only warn,
		// so that the failover is not delayed.
		_, err := withSource.CanSwitch(c.Ctx)
		if _, unusable := errors.AsType[*mirror.SourceError](err); !unusable {
			c.SetHint("check --from-path")
			return fmt.Errorf("nothing was promoted: %s", mismatch)
		}
		silence = err
		c.Out.Note("warning: %s; correct --from-path before you repeat the command", mismatch)
	}
	if withSource != nil && !forced {
		can, err := withSource.CanSwitch(c.Ctx)
		_, unusable := errors.AsType[*mirror.SourceError](err)
		switch {
		case can:
			return promoteBySwitch(c, withSource)
		case isSourceDown(err) && !c.Has("force") && mirrorReachesSource(c, cl, c.Endpoint().WholePath(path)):
			c.SetHint("check --from; adding --force makes the running source read-only, without waiting for its lock holders")
			return fmt.Errorf("nothing was promoted: the mirror still reaches the source, although this command cannot: %v", err)
		case isSourceDown(err):
			silence = err
		case errors.Is(err, mirror.ErrStopped):
			c.SetHint("mirror switch copies those changes first, even a mistake; or " + hint)
			return fmt.Errorf("nothing was promoted: %w", err)
		case err != nil:
			c.SetHint("check the addresses and logins, and see mirror status in both clusters; if the source's data is lost, " + hint)
			if unusable {
				// Drop the source's error code, which would look as if it came from this cluster.
				err = errors.New(err.Error())
			}
			return fmt.Errorf("nothing was promoted: %w", err)
		}
	}
	m, err := promote(c.Ctx, cl, c.Endpoint().WholePath(path), gap, c.Has("force"), c.Timeout)
	switch e, _ := errors.AsType[*client.Error](err); {
	case errors.Is(err, client.ErrNotReached):
		c.SetHint("let mirror run finish; if the source is lost, add --force to accept a mix of older and newer nodes")
		return errors.New(e.Detail)
	case errors.Is(err, client.ErrMismatch):
		c.SetHint("use --from with that address, without --rehearsal; if that cluster is lost, adding --force too gives up its writes")
		return errors.New(e.Detail)
	case err != nil:
		return err
	}
	sourceErr := silence
	if withSource != nil && sourceErr == nil {
		sourceErr = withSource.Supersede(c.Ctx, c.Has("force"))
		if after, known := describeMirror(c, cl, c.Endpoint().WholePath(path)); known {
			// Report the mirror's current problem, if any. Superseding the source may have resolved
			// the earlier one, that both clusters accept writes.
			m.Problem = after.Problem
		}
	}
	if err := c.Print(newMirrorsRecord(m)); err != nil {
		return err
	}
	// PromotedMS is 0 in the stored record of an early promotion, which skipped no versions.
	skippedVersions := m.PromotedMS != 0 && !m.KeepVersions
	c.Out.Note("%s", mirror.Skipped(m.SequenceGap, skippedVersions))
	if before.Outgoing() {
		c.Out.Note("warning: this cluster had handed over to %s, and lacks every write made there since", before.Successor.Address)
	}
	if c.Has("force") && !m.Drained {
		c.Out.Note("warning: if the source is running, its lock holders may overlap with new ones here; only fences stop them")
	}
	for _, name := range before.Revoked {
		c.Out.Note("%s stays revoked, even if the source has issued it again", name)
	}
	if withSource == nil {
		switch {
		case m.Failover:
			c.Out.Note("warning: a failover is already recorded, so the mirror still makes the source read-only")
		case !m.Drained:
			c.Out.Note("the source stays writable; see help mirror for how to end the rehearsal")
		}
		return nil
	}
	if sourceErr != nil {
		switch {
		case errors.Is(sourceErr, mirror.ErrPromotedLater):
			c.SetHint("see mirror status in both clusters; with --force, clients lose the writes that only the source holds")
		case m.Failover:
			c.SetHint("cut off the source's clients; a running mirror makes the source read-only once it responds, if its login has all permissions there; " +
				"otherwise check the --from options, and repeat the command")
		default:
			c.SetHint("cut off the source's clients, check the --from options, and repeat the command once the source responds")
		}
		return fmt.Errorf("this cluster is promoted, but the source may still accept writes: %v", sourceErr)
	}
	c.Out.Note("the source at %s rejects writes", withSource.Source.Address)
	if !m.Drained {
		c.Out.Note("its locks and any unmirrored writes stay behind; cox --stale export there saves the writes")
	}
	return nil
}

// isSourceDown reports whether opening a session at the source timed out or found no server, as
// opposed to being rejected.
func isSourceDown(err error) bool {
	_, ofSource := errors.AsType[*mirror.SourceError](err)
	failed, ok := errors.AsType[*endpoint.OpenError](err)
	return ofSource && ok && failed.Ended != nil && !errors.Is(err, wire.CodeTooMany) && !errors.Is(err, wire.CodeBusy)
}

// describeMirror returns the state of the mirror at path, and whether it could be read.
func describeMirror(c *command.Call, cl *client.Client, path string) (wire.MirrorState, bool) {
	ctx, cancel := c.RequestContext()
	defer cancel()
	m, err := mirror.Find(ctx, cl, path) // the error is ignored because the caller's next request reports it
	return m, err == nil
}

// promoteBySwitch promotes a standby whose source still responds, by performing a switch-over
// instead. Unlike a plain promotion, that loses no writes.
func promoteBySwitch(c *command.Call, m *mirror.Mirror) error {
	c.Out.Note("the source responds, so this is a switch-over, which loses no write and skips no numbers")
	m.Notify = func(e mirror.Event) { c.Out.Note("%s: %s", e.Kind, e.Message) }
	if err := switchMirror(c, m); err != nil {
		c.SetHint(cmp.Or(c.Hint(), "see mirror status; if the source cannot take part, "+failOverHint))
		return err
	}
	return mirrorStatus(c, m.Target.Path)
}

func declareSourceGone(c *command.Call, path string) error {
	path = c.Endpoint().WholePath(path)
	cl, err := c.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	record, err := mirror.Find(ctx, cl, path)
	if err != nil {
		return err
	}
	if record.Phase != wire.MirrorPromoted || !record.Failover {
		return fmt.Errorf("nothing was changed: %s was not promoted in a failover; see mirror status", path)
	}
	if err := plumbing.Mirror(ctx, cl, wire.MirrorCommand{Action: wire.MirrorReportSplit, Path: path}); err != nil {
		return err
	}
	return mirrorStatus(c, path)
}

func forgetMirror(c *command.Call, path string) error {
	path = c.Endpoint().WholePath(path)
	cl, err := c.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	record, err := mirror.Find(ctx, cl, path)
	if err != nil && !errors.Is(err, mirror.ErrNoMirror) && !c.Has("force") {
		return err
	}
	if record.Phase == wire.MirrorPromoted && record.Failover && !c.Has("force") {
		c.SetHint("add --force once that source is read-only or gone for good; mirror source-gone keeps the record")
		return errors.New("nothing was changed: without the record of the failover, no mirror would make the former source read-only")
	}
	err = plumbing.Mirror(ctx, cl, wire.MirrorCommand{Action: wire.MirrorForget, Path: path})
	if err == nil && record.Access {
		c.Out.Note("warning: copying this cluster's users to its former source is no longer guarded, and would undo revocations made there")
	}
	return err
}

// sourceSilence is how long a standby must stay without news before its source counts as lost. A
// mirror renews the standby's record every second while the source responds.
const sourceSilence = 2500 * time.Millisecond

// mirrorReachesSource reports whether the standby at path still receives batches that were requested
// from its source just now. It waits for a few seconds, unless the mirror is known to have stalled.
func mirrorReachesSource(c *command.Call, cl *client.Client, path string) bool {
	first, _ := describeMirror(c, cl, path)
	if lag, known := standby.Lag(&first, time.Now()); !known || lag > standby.StalledAfter || first.Problem != "" {
		return false
	}
	// The first renewal may have been requested before the source was lost, so wait for a second one.
	latest, renewals := first.SyncedMS, 0
	for quiet := time.Now(); renewals < 2 && time.Since(quiet) < sourceSilence && sleep.For(c.Ctx, sourceSilence/10) == nil; {
		if now, _ := describeMirror(c, cl, path); now.SyncedMS > latest {
			latest, quiet = now.SyncedMS, time.Now()
			renewals++
		}
	}
	return renewals == 2
}
