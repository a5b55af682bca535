package drills

import (
	"strings"
	"testing"
)

// expect fails unless a command has the given outcome and mentions text.
func (d *drill) expect(r result, ok bool, text string) {
	if r.ok != ok || !strings.Contains(r.output, text) {
		d.fail("got success %t, want %t and the text %q", r.ok, ok, text)
	}
}

func TestPromotionDoesNotCopyAMistake(t *testing.T) {
	for item, mistake := range map[string][]string{
		"node kept": {"deleteall", root},
		"user u1":   {"user", "delete", "u1"},
	} {
		t.Run(item, func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, 0)
			source, standby := d.sites[0], d.sites[1]
			d.succeed(source.cox("create", root+"/kept"))
			standby.catchUp()
			d.stopMirror()
			d.succeed(source.cox(mistake...))

			d.expect(standby.cox("mirror", "promote", root, "--from"), false, "the mirror is stopped")
			d.expect(standby.cox("mirror", "promote", root, "--from", "--force"), true, "stay behind")
			d.check()
			if !standby.writable() || !standby.seen[item] {
				d.fail("the standby is in phase %v, and has %v", standby.record.Phase, standby.seen)
			}
		})
	}
}

func TestPromotionSwitchesOverUnlessThatResumesAMirror(t *testing.T) {
	t.Parallel()
	d := newDrill(t, 0)
	a, b := d.sites[0], d.sites[1]
	a.write()
	d.expect(b.operate("promote --from", false), true, "switched")
	a.catchUp()
	d.stopMirror()
	d.expect(a.operate("promote --from", false), true, "switched")
}

func TestSwitchOverDoesNotDropAReissuedToken(t *testing.T) {
	t.Parallel()
	d := newDrill(t, 0)
	source, standby := d.sites[0], d.sites[1]
	d.stopMirror()
	for _, s := range d.sites {
		d.succeed(s.cox("user", "token", "u1", "--revoke", "default"))
	}
	d.succeed(source.cox("user", "token", "u1"))
	awaitProblem := func(want bool) {
		standby.await(standby.live()[0].process, "the status changes", func() bool {
			return strings.Contains(standby.cox("--json", "status").output, "revocation-pending") == want
		})
	}
	awaitProblem(true)
	d.expect(standby.operate("switch --from", false), false, "user u1 token default")
	d.expect(standby.cox("mirror", "switch", root, "--from", "--force"), true, "user u1 token default")
	awaitProblem(false)
}
