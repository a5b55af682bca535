package clockpause

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/session"
)

func TestFreezeGraceLastsAsLongAsTheFreeze(t *testing.T) {
	for frozen, want := range map[session.Mono]session.Mono{30_000: 30_000, 3 * session.MaxTimeoutMS: session.MaxTimeoutMS} {
		var g FreezeGrace
		if g.Check(migration.Serving, 1) || !g.Check(migration.Frozen, frozen) {
			t.Fatal("expiry must be suspended by a freeze, and only then")
		}
		if !g.Check(migration.Serving, want-1) || g.Check(migration.Serving, 1) {
			t.Errorf("after a freeze of %d ms, expiry does not resume %d ms later", frozen, want)
		}
	}
}
