package takeover

import (
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/session"
)

const holder, opCreateSession = 0x100004b8b470000, jute.Op(-10)

// rig is a server beside a simulated standalone ZooKeeper, in which session holder owns /lock.
// Package dropin tests against the real one.
type rig struct {
	*testing.T
	ctx     context.Context
	local   *zoocfg.Server
	config  server.Config
	server  *server.Server
	control *httptest.Server
	tasks   sync.WaitGroup

	zooKeeper net.Listener
	mu        sync.Mutex
	log       *os.File
	zxid      int64
	nodes     int // that clients have created
	printed   string

	passwordSalt  atomic.Uint64 // nonzero to derive passwords as no ZooKeeper release does
	loginRequired atomic.Bool
	running       zoocfg.Running
}

func newRig(t *testing.T, keepWayBack bool) *rig {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	r := &rig{T: t, ctx: ctx}
	addrs, err := ports.Free(3)
	r.ok(err)
	r.local = &zoocfg.Server{
		ID: 1, Ensemble: []migration.Member{{ID: 1, Voter: true}}, Standalone: true, DataDir: t.TempDir(), LogDir: t.TempDir(), Addr: addrs[0],
	}
	r.config = server.Config{
		DataDir: t.TempDir(), ZooKeeperAddr: addrs[0], ClientAddr: addrs[1], RaftAddr: addrs[2], DiskWatermark: 1,
		SuperUserFile: filepath.Join(t.TempDir(), "root"), ZooKeeper: server.ZooKeeperConfig{TakeOver: true, KeepWayBack: keepWayBack},
	}
	r.ok(os.WriteFile(r.config.SuperUserFile, []byte("root:a long password"), 0o600))
	t.Cleanup(func() {
		cancel()
		r.tasks.Wait()
	})
	r.startZooKeeper()
	agent, err := NewAgent(r.local, &r.config, &zoocfg.Settings{}, zerolog.Nop())
	r.ok(err)
	r.config.Listen = agent.Listen
	r.server, err = server.Start(r.config)
	r.ok(err)
	r.tasks.Go(func() {
		agent.Run(ctx, r.server)
		r.server.Close()
	})
	r.ok(agent.Begin(ctx, r.server))
	mux := admin.ControlHandler(r.server)
	mux.Handle(ControlPath, agent.Handler(r.server))
	r.control = httptest.NewServer(mux)
	t.Cleanup(r.control.Close)
	return r
}

func (r *rig) ok(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) fails(err error, want string) {
	if r.Helper(); err == nil || !strings.Contains(err.Error(), want) {
		r.Fatalf("got %v, want an error containing %q", err, want)
	}
}

func (r *rig) startZooKeeper() {
	logs := filepath.Join(r.local.LogDir, versionDir)
	r.ok(errors.Join(os.Mkdir(logs, 0o700), os.Mkdir(filepath.Join(r.local.DataDir, versionDir), 0o700)))
	var err error
	r.log, err = os.Create(filepath.Join(logs, "log.1"))
	r.ok(err)
	_, err = r.log.Write(jute.AppendLong(jute.AppendInt([]byte("ZKLG"), 2), 0))
	r.ok(err)
	r.commit(holder, opCreateSession, jute.AppendInt(nil, session.MaxTimeoutMS))
	r.create("/lock", true)
	r.zooKeeper, err = net.Listen("tcp", r.local.Addr)
	r.ok(err)
	r.Cleanup(func() { _, _ = r.zooKeeper.Close(), r.log.Close() })
	r.tasks.Go(func() {
		for id := uint64(holder + 1); ; id++ {
			socket, err := r.zooKeeper.Accept()
			if err != nil {
				return
			}
			r.respond(socket, id)
		}
	})
}

// respond serves a four-letter word, or opens and closes a session.
func (r *rig) respond(socket net.Conn, id uint64) {
	defer socket.Close()
	if n, _ := socket.Read(make([]byte, 100)); n <= len("srvr") {
		r.mu.Lock()
		defer r.mu.Unlock()
		const builtIn = 5
		fmt.Fprintf(socket, "Zxid: %#x\nMode: standalone\nNode count: %d\n", r.zxid, builtIn+r.nodes)
		return
	}
	r.commit(id, opCreateSession, jute.AppendInt(nil, 4000))
	r.commit(id, jute.OpCloseSession, nil)
	password := session.ZooKeeperPassword(session.ID(id ^ r.passwordSalt.Load()))
	socket.Write(jute.AppendConnectResponse(nil, &jute.ConnectResponse{SessionID: id, Password: password[:]}))
	header := jute.ReplyHeader{Xid: 1}
	if socket.Read(make([]byte, 100)); r.loginRequired.Load() {
		header.Code = jute.CodeSessionClosedRequireSASLAuth
	}
	response, start := jute.BeginFrame(nil)
	socket.Write(jute.EndFrame(jute.AppendReplyHeader(response, header), start))
}

func (r *rig) commit(id uint64, op jute.Op, body []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.zxid++
	r.nodes += map[jute.Op]int{jute.OpCreate: 1, jute.OpDelete: -1}[op]
	record := jute.AppendLong(jute.AppendInt(jute.AppendLong(nil, int64(id)), 0), r.zxid)
	record = append(jute.AppendInt(jute.AppendLong(record, 0), int32(op)), body...)
	if _, err := r.log.Write(append(jute.AppendBuffer(jute.AppendLong(nil, int64(adler32.Checksum(record))), record), 'B')); err != nil {
		r.Error(err)
	}
}

func (r *rig) create(path string, ephemeral bool) {
	body := jute.AppendACLs(jute.AppendString(jute.AppendString(nil, path), "data"), []jute.ACL{jute.OpenACL})
	r.commit(holder, jute.OpCreate, jute.AppendBool(body, ephemeral))
}

func (r *rig) remove(path string) { r.commit(holder, jute.OpDelete, jute.AppendString(nil, path)) }

func (r *rig) operator() *Operator {
	o := &Operator{Local: r.local, Progress: func(string) {}, Reread: func() (*zoocfg.Server, error) { return r.local, nil }}
	o.Audit.Observe = func(map[string]string) (*zoocfg.Running, error) { return &r.running, nil }
	o.Print = func(line string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.printed += line + "\n"
	}
	o.Do = func(request *http.Request) (*http.Response, error) {
		request.URL.Host = r.control.Listener.Addr().String()
		response, err := r.control.Client().Do(request)
		if err != nil || response.StatusCode == http.StatusOK {
			return response, err
		}
		text, err := io.ReadAll(response.Body)
		return nil, errors.Join(errors.New(string(text)), err, response.Body.Close())
	}
	return o
}

// follow starts a follower and waits until it has caught up with an armed take-over.
func (r *rig) follow() <-chan error {
	result, previous := make(chan error, 1), r.server.Migration()
	r.tasks.Go(func() { result <- r.operator().Follow(r.ctx, false) })
	r.await(func(v *view) bool {
		return len(result) > 0 || v.Phase == migration.Armed && v.Follower != previous.Follower
	})
	return result
}

func (r *rig) await(done func(*view) bool) {
	r.Helper()
	r.ok(r.operator().repeat(r.ctx, func(v *view) (bool, error) { return done(v), nil }))
}

func (r *rig) takeOver() {
	followed := r.follow()
	r.ok(r.operator().Retire(r.ctx))
	r.ok(r.zooKeeper.Close())
	r.ok(<-followed)
}
