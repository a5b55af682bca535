package takeover

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/preflight"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func (r *rig) connect(id uint64, seen znode.Zxid) (*juteclient.Client, error) {
	password := session.ZooKeeperPassword(session.ID(id))
	c := &juteclient.Client{Session: id, Password: password[:], LastZxid: seen}
	socket, err := net.Dial("tcp", r.local.Addr)
	r.ok(err)
	r.Cleanup(func() { socket.Close() })
	response, err := c.ConnectOn(socket)
	if err == nil && response.SessionID == 0 {
		r.Fatalf("session %#x has expired", id)
	}
	return c, err
}

// nativeHandshake returns the error of a handshake on the native port.
func (r *rig) nativeHandshake(version wire.Version, id session.ID) error {
	socket, err := net.Dial("tcp", r.config.ClientAddr)
	r.ok(err)
	defer socket.Close()
	hello := wire.Hello{Version: version, SessionID: id, Password: session.ZooKeeperPassword(id), TimeoutMS: 4000, Attempt: 2}
	_, err = socket.Write(wire.AppendHello(nil, &hello))
	r.ok(err)
	body, err := wire.NewFrameReader(socket, wire.FrameMax).Next()
	r.ok(err)
	welcome, err := wire.DecodeWelcome(body)
	r.ok(err)
	return fmt.Errorf("%w: %s", welcome.Code, welcome.Detail)
}

func (r *rig) wantStandby() {
	r.Helper()
	r.fails(r.nativeHandshake(wire.ProtocolVersion, 0), "migration")
	r.fails(r.nativeHandshake(wire.StaleVersion, 0), "migration")
}

func (r *rig) wantZooKeeperStartable() {
	r.Helper()
	if id, err := zoocfg.ReadMyID(r.local.DataDir); err != nil || id != (zoocfg.MyID{Absent: true}) {
		r.Errorf("myid is %v, %v", id, err)
	}
	listener, err := net.Listen("tcp", r.local.Addr)
	r.ok(err)
	r.ok(listener.Close())
	r.wantStandby()
}

func TestRoundTripKeepsSessionsAndWrites(t *testing.T) {
	r := newRig(t, true)
	r.fails(r.operator().Retire(r.ctx), "the copy is incomplete")
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{}), "has not taken over")
	r.wantStandby()
	r.takeOver()
	r.fails(r.operator().Abort(r.ctx), "has taken over")
	r.fails(r.nativeHandshake(wire.ProtocolVersion, holder), "only on a ZooKeeper port")
	r.ok(errors.Join(r.operator().Retire(r.ctx), r.operator().Follow(r.ctx, false)))

	resumed, err := r.connect(holder, 2)
	r.ok(err)
	_, err = resumed.Do(jute.Request{Op: jute.OpSetData, Path: "/lock", Data: []byte("new")})
	r.ok(err)
	opened, err := r.connect(0, 0)
	r.ok(err)
	_, err = r.connect(opened.Session, 0)
	r.ok(err)

	for range 2 {
		r.ok(r.operator().HandBack(r.ctx, HandBackOptions{}))
	}
	if _, err := resumed.Do(jute.Request{Op: jute.OpPing}); err == nil {
		t.Error("a client is still served after the hand-back")
	}
	r.wantZooKeeperStartable()
	files, err := loadSource(r.local, 0)
	r.ok(err)
	if n := files.Node("/lock"); string(n.Data) != "new" || n.Owner != holder || files.Sessions()[holder] == 0 || files.Zxid() <= resumed.LastZxid {
		t.Errorf("handed back %+v with sessions %v at %v", n, files.Sessions(), files.Zxid())
	}
	_, err = os.Stat(filepath.Join(staging{r.local, r.server.Migration().ID}.aside(r.local.LogDir), "log.1"))
	r.ok(err)
}

func TestFollowerMirrorsRandomChanges(t *testing.T) {
	r := newRig(t, false)
	random, followed := rand.New(rand.NewPCG(1, 2)), r.follow()
	files, err := loadSource(r.local, 0)
	r.ok(err)
	for round := range 12 {
		for range 60 {
			path := ""
			for range 1 + random.IntN(3) {
				path += "/" + []string{"a", "a-b"}[random.IntN(2)]
			}
			switch n, parent := files.Node(path), files.Node(filepath.Dir(path)); {
			case n != nil && n.NumChildren == 0:
				r.remove(path)
			case n != nil:
				r.commit(holder, jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, path), nil), n.Version+1))
			case parent != nil && parent.Owner == 0:
				r.create(path, random.IntN(4) == 0)
			}
			_, _, err := files.poll(false)
			r.ok(err)
		}
		if round%4 == 0 {
			replaced := followed
			followed = r.follow()
			r.fails(<-replaced, "replaced")
		}
		r.await(func(v *view) bool { return v.Zxid == files.Zxid() })
		r.ok((&follower{Operator: r.operator(), source: files}).verify(r.ctx))
	}
	if st := r.server.Status(); st.Ready || st.Migration.Phase != "armed" || st.Migration.LagSeconds == 0 {
		t.Errorf("ready: %v, migration: %v", st.Ready, st.Migration)
	}
}

func TestUnsupportedNodeDisarms(t *testing.T) {
	r := newRig(t, false)
	followed := r.follow()
	r.ok(r.operator().Retire(r.ctx))
	r.create(access.ReservedRoot, false)
	r.fails(<-followed, access.ReservedRoot)
	r.fails(r.operator().Retire(r.ctx), "Do not stop")

	r.ok(r.zooKeeper.Close())
	r.await(func(v *view) bool { return v.Member(1).Gone() })
	if _, err := r.connect(holder, 0); err == nil {
		t.Error("a session was resumed before the switch")
	}
	r.remove(access.ReservedRoot)
	r.fails(r.operator().Follow(r.ctx, false), "not armed")
	for range 2 {
		r.ok(r.operator().Abort(r.ctx))
	}
	r.wantZooKeeperStartable()
}

func TestFollowerRejectsFilesThatAreNotLive(t *testing.T) {
	r := newRig(t, false)
	o := r.operator()
	moved := filepath.Join(t.TempDir(), "live")
	r.ok(errors.Join(os.Rename(r.local.LogDir, moved), os.CopyFS(r.local.LogDir, os.DirFS(moved))))
	r.fails(o.Follow(r.ctx, false), "missing from the log")
	o.Local = new(*r.local)
	o.Local.LogDir = moved
	r.fails(o.Follow(r.ctx, false), "runs beside")
	r.ok(writeMyID(r.local.DataDir, zoocfg.MyID{RetiredBy: r.server.Migration().ID + 1}))
	r.fails(r.operator().Abort(r.ctx), "another cluster")
}

func TestSwitchWaitsForIntactFilesAndEnsemble(t *testing.T) {
	r := newRig(t, false)
	o := r.operator()
	r.stallSwitch()

	intact, err := os.ReadFile(r.log.Name())
	r.ok(errors.Join(err, r.log.Truncate(0)))
	r.fails(o.Follow(r.ctx, false), "lack transactions")
	r.ok(os.WriteFile(r.log.Name(), intact, 0o600))
	o.Reread = func() (*zoocfg.Server, error) { return &zoocfg.Server{Ensemble: make([]migration.Member, 3)}, nil }
	r.fails(o.Follow(r.ctx, false), "other members")
	r.wantStandby()
	r.ok(r.operator().Follow(r.ctx, false))
	_, err = r.connect(holder, 0)
	r.ok(err)
}

func TestFollowerGivesUpOnDamagedFinalRecord(t *testing.T) {
	testkit.SkipSlow(t)
	r := newRig(t, false)
	r.stallSwitch()
	_, err := r.log.Write(append(jute.AppendString(jute.AppendLong(nil, 1), "record"), 'B'))
	r.ok(err)
	err = r.operator().Follow(r.ctx, false)
	r.fails(err, "wrong checksum")
	r.fails(err, "abort")
	r.ok(r.operator().Abort(r.ctx))
	r.wantZooKeeperStartable()
}

func TestFollowerVerifiesDigestAfterRestartWhileArmed(t *testing.T) {
	r := newRig(t, false)
	r.stallSwitch()
	const digestVersion, wrongDigest = 2, 1
	set := jute.AppendInt(jute.AppendString(jute.AppendString(nil, "/lock"), "new"), 1)
	r.commit(holder, jute.OpSetData, jute.AppendLong(jute.AppendInt(set, digestVersion), wrongDigest))
	r.fails(r.operator().Follow(r.ctx, false), "--ignore-digest")
	r.wantStandby()
	r.ok(r.operator().Follow(r.ctx, true))
}

func TestHandBackRefusesFilesOfEarlierHandBack(t *testing.T) {
	r := newRig(t, false)
	r.takeOver()
	for _, parent := range []string{r.local.DataDir, r.local.LogDir} {
		earlier := staging{r.local, r.server.Migration().ID}.aside(parent)
		r.ok(os.Mkdir(earlier, 0o700))
		r.fails(r.operator().HandBack(r.ctx, HandBackOptions{}), earlier+" is left from an earlier hand-back")
		r.ok(os.Rename(earlier, earlier+".old"))
	}
	r.ok(r.operator().HandBack(r.ctx, HandBackOptions{}))
}

func TestFollowerRejectsUnknownPasswordDerivation(t *testing.T) {
	r := newRig(t, false)
	r.passwordSalt.Store(1)
	r.fails(r.operator().Follow(r.ctx, false), "derives session passwords differently")
}

// stallSwitch stops the retired source while no follower runs.
func (r *rig) stallSwitch() {
	followed, o := r.follow(), r.operator()
	r.ok(o.Retire(r.ctx))
	r.ok(o.withView(r.ctx, func(v *view) error { return o.commit(r.ctx, v, migration.Command{Op: migration.Follow, Member: 1}) }))
	r.fails(<-followed, "replaced")
	r.ok(r.zooKeeper.Close())
	r.await(func(v *view) bool { return v.Member(1).Gone() })
}

func (r *rig) hasProblem(code health.Code) bool {
	return slices.ContainsFunc(r.server.Status().Problems, func(p health.Problem) bool { return p.Code == code })
}

func TestStalledSwitchHoldsClientsAndIsReported(t *testing.T) {
	r := newRig(t, false)
	r.stallSwitch()
	const timeout = 4 * time.Second
	socket, err := net.Dial("tcp", r.local.Addr)
	r.ok(err)
	defer socket.Close()
	began := time.Now()
	if _, err := (&juteclient.Client{Timeout: timeout}).ConnectOn(socket); err == nil || time.Since(began) < timeout/8 {
		t.Errorf("the handshake returned %v after %v, want it held and then closed", err, time.Since(began))
	}
	r.await(func(*view) bool { return r.hasProblem(health.MigrationPaused) })
	r.ok(r.operator().Follow(r.ctx, false))
	r.await(func(*view) bool { return !r.hasProblem(health.MigrationPaused) })
}

func TestClientThatSawALostWriteIsRejected(t *testing.T) {
	r := newRig(t, false)
	r.takeOver()
	_, err := r.connect(holder, r.server.Migration().Zxid+1)
	if err == nil || !r.hasProblem(health.MigrationLostWrites) {
		t.Errorf("error %v, problems %v", err, r.server.Status().Problems)
	}
}

func TestHandBackRequiresConfirmationToLoseProtection(t *testing.T) {
	r := newRig(t, false)
	r.takeOver()
	opened, err := r.connect(0, 0)
	r.ok(err)
	if [16]byte(opened.Password) == session.ZooKeeperPassword(session.ID(opened.Session)) {
		t.Error("a new session has a predictable password without --keep-way-back")
	}
	root, err := client.Dial(r.ctx, client.Config{Servers: []string{r.config.ClientAddr}, User: "root", Password: client.NewSecret("a long password")})
	r.ok(err)
	r.ok(admin.NamespacesOf(root).Create(r.ctx, admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}))
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{}), "--allow-unprotected")
	r.ok(errors.Join(admin.Require(r.ctx, root, true), root.Close(r.ctx)))
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{}), "--allow-unprotected")
	r.ok(r.operator().HandBack(r.ctx, HandBackOptions{DryRun: true, AllowUnprotected: true}))
	if !strings.Contains(r.printed, "logins and roles: 4 (/, /lock, /namespaces, /namespaces/pay)") || r.server.Migration().Freezes > 0 {
		t.Errorf("%d freezes after:\n%s", r.server.Migration().Freezes, r.printed)
	}

	// A blocker that is found only after the freeze ends the pause.
	o := r.operator()
	r.ok(o.withView(r.ctx, func(v *view) error { return o.commit(r.ctx, v, migration.Command{Op: migration.Freeze}) }))
	r.fails(o.HandBack(r.ctx, HandBackOptions{}), "--allow-unprotected")
	r.await(func(v *view) bool { return v.Phase == migration.Serving })
	r.ok(o.HandBack(r.ctx, HandBackOptions{AllowUnprotected: true}))
}

func TestHandBackRefusesStandby(t *testing.T) {
	r := newRig(t, false)
	r.takeOver()
	c, err := client.Dial(r.ctx, client.Config{Servers: []string{r.config.ClientAddr}})
	r.ok(err)
	r.ok(plumbing.Mirror(r.ctx, c, wire.MirrorCommand{Action: wire.MirrorStart, Path: "/standby", Batch: wire.MirrorBatch{Path: "/", From: wire.Checkpoint{Next: "/"}}}))
	r.fails(r.operator().HandBack(r.ctx, HandBackOptions{Yes: true}), "cox mirror promote")
	r.ok(errors.Join(plumbing.Mirror(r.ctx, c, wire.MirrorCommand{Action: wire.MirrorPromote, Path: "/standby"}), c.Close(r.ctx)))
	r.ok(r.operator().HandBack(r.ctx, HandBackOptions{DryRun: true}))
}

func TestCheckReportsEveryBlocker(t *testing.T) {
	r := newRig(t, false)
	_, err := r.config.Check()
	r.ok(err)
	problems := func() (subjects []string) {
		for _, f := range r.check(r.operator().Audit, preflight.Problem) {
			subjects = append(subjects, f.Subject)
		}
		return subjects
	}
	if got := problems(); got != nil {
		t.Errorf("problems with %v", got)
	}
	r.create(access.ReservedRoot, false)
	r.commit(holder, jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, "/lock"), nil), 0)) // changed, but at version 0
	r.commit(1, opCreateSession, jute.AppendInt(nil, 2000))
	r.commit(2, opCreateSession, jute.AppendInt(nil, session.MaxTimeoutMS+1))
	r.ok(r.zooKeeper.Close())
	if got, want := problems(), []string{"ZooKeeper", "nodes", "nodes", "sessions", "pause"}; !slices.Equal(got, want) {
		t.Errorf("problems with %v, want %v", got, want)
	}
}

func TestStagingResumesAfterEachRename(t *testing.T) {
	for renamed := range 3 {
		r, s := &rig{T: t}, staging{local: &zoocfg.Server{DataDir: t.TempDir(), LogDir: t.TempDir()}}
		parents := []string{s.local.LogDir, s.local.DataDir}
		for _, parent := range parents {
			r.ok(os.MkdirAll(filepath.Join(parent, versionDir, "snapshot.1"), 0o700))
		}
		r.fails(s.install(), "no snapshot")
		r.ok(s.write(state.New()))
		for _, parent := range parents[:renamed] {
			r.ok(rename(filepath.Join(parent, versionDir), s.aside(parent)))
		}
		r.ok(errors.Join(s.install(), s.install()))
		_, err := loadSource(s.local, 0)
		if err != nil || !hasSnapshot(s.aside(parents[0])) || !hasSnapshot(s.aside(parents[1])) {
			t.Errorf("after %d renames, the new or the old files are missing: %v", renamed, err)
		}
	}
}

func FuzzConditionOf(f *testing.F) {
	for _, seed := range []string{"", "imok", "Mode: read-only\n", notServingPrefix + " requests\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, response string) {
		if (migration.Member{Condition: conditionOf(response, os.ErrDeadlineExceeded)}).Silent() && !strings.Contains(response, "not currently serving") {
			t.Errorf("%q counts as not serving", response)
		}
	})
}
