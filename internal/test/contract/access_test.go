package contract

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/recipes"
)

// tokenProtocols are those that log in with Options.Token.
var tokenProtocols = []Protocol{Native, ZooKeeper, HTTP, Cox, Etcd}

// newToken issues a token for s.user.
func (s *scenario) newToken() (token client.Secret, revoke func()) {
	users, name := admin.UsersOf(operator), rand.Text()
	token, err := users.NewToken(s.ctx, s.user, name, credentialLifetime)
	s.ok("new token", err)
	return token, func() { s.ok("revoke", users.DeleteToken(s.ctx, s.user, name)) }
}

// loginAndWrite writes s.node in a new session. ZooKeeper reports a bad login only on the write.
func (s *scenario) loginAndWrite(p Protocol, o Options) error {
	c, err := p.Dial(s.ctx, s.deployment, o)
	if err != nil {
		return err
	}
	defer c.Close(s.ctx)
	_, err = c.Set(s.ctx, s.node, "value", Guard{})
	return err
}

func TestPermissionsConfineUser(t *testing.T) {
	eachPathProtocol(t, []string{Confined}, func(s *scenario, p Protocol) {
		outside := "/locks/" + rand.Text()
		_, _, err := operator.Create(s.ctx, outside, []byte("secret"))
		s.ok("create", err)
		c := s.dial(p, s.options(0))
		_, err = c.Get(s.ctx, outside)
		s.want("read", err, ErrDenied)
		_, err = c.Set(s.ctx, outside, "value", Guard{})
		s.want("write", err, ErrDenied)
		s.want("create", c.CreateEphemeral(s.ctx, outside+"/child"), ErrDenied)
		_, err = c.Lock(s.ctx, outside, long)
		s.want("lock", err, ErrDenied)
		_, err = c.Holders(s.ctx, outside)
		s.want("holders", err, ErrDenied)
	})
}

// TestNamespaceExcludesOthers uses world:anyone, the default ACL of ZooKeeper clients.
func TestNamespaceExcludesOthers(t *testing.T) {
	eachPathProtocol(t, []string{Confined}, func(s *scenario, p Protocol) {
		present := access.NamespacePath(Namespace) + s.node
		_, _, err := operator.Create(s.ctx, present, []byte("secret"), client.WithACL(access.Open()))
		s.ok("create", err)
		c := s.dial(p, s.options(0))
		for _, path := range []string{present, present + "-absent"} {
			_, err = c.Get(s.ctx, path)
			s.want("read", err, ErrDenied)
			_, err = c.Set(s.ctx, path, "value", Guard{})
			s.want("write", err, ErrDenied)
			s.want("create", c.CreateEphemeral(s.ctx, path+"/child"), ErrDenied)
		}
	})
}

// An etcd client names no paths, so its role and namespace decide which keys it gets.
func TestEtcdClientIsConfinedToItsKeyspace(t *testing.T) {
	s := newScenario(t, Member)
	users, stranger := admin.UsersOf(operator), "u"+strings.ToLower(rand.Text())
	s.ok("add a user", users.Put(s.ctx, stranger))
	options := s.options(0)
	_, err := s.dial(Etcd, options).Get(s.ctx, s.node)
	s.ok("read in the namespace", err)
	options.Token = deployment.Tokens[Confined]
	_, err = s.dial(Etcd, options).Get(s.ctx, s.node)
	s.want("read outside the namespace", err, ErrRejected)
	options.Token, err = users.NewToken(s.ctx, stranger, "default", credentialLifetime)
	s.ok("new token", err)
	c := s.dial(Etcd, options)
	_, err = c.Get(s.ctx, s.node)
	s.want("read of an absent key without a role", err, ErrDenied)
	_, err = c.Set(s.ctx, s.node, "value", Guard{})
	s.want("write", err, ErrDenied)
	_, err = c.Leader(s.ctx, s.election)
	s.want("leader", err, ErrDenied)
	s.want("create", c.CreateEphemeral(s.ctx, s.node), ErrDenied)
	s.want("watch", c.Watch(s.ctx, s.node, s.created, nil), ErrDenied)
}

func TestUnreadableLeaderIsNotAbsent(t *testing.T) {
	eachPathProtocol(t, []string{Confined}, func(s *scenario, p Protocol) {
		// An ACL applies to one node, so the user may list the election but not read its leader.
		election := "/elections/" + rand.Text()
		acl, err := access.ParseList("user:" + Confined + ":cdrw")
		s.ok("parse", err)
		_, _, err = operator.Create(s.ctx, election, nil, client.WithACL(acl))
		s.ok("create", err)
		_, err = recipes.NewElection(operator, election).Campaign(s.ctx, []byte("hidden"))
		s.ok("campaign", err)
		c := s.dial(p, s.options(0))
		_, err = c.Leader(s.ctx, election)
		s.want("unreadable leader", err, ErrDenied)
		if _, err := c.Campaign(s.ctx, election, "second", brief); !errors.Is(err, ErrHeld) {
			s.want("campaign behind an unreadable leader", err, ErrDenied)
		}
	})
}

func TestRevokedTokenStopsOpenSessionsAndWatches(t *testing.T) {
	test := func(s *scenario, p Protocol) {
		options := s.options(0)
		token, revoke := s.newToken()
		options.Token = token
		writer, reader, w := s.dial(p, options), s.dial(p, options), s.watch(s.dial(p, options))
		s.wantEvent(w, s.change())
		revoke()
		if _, err := writer.Set(s.ctx, s.node, "revoked", Guard{}); err == nil {
			s.Error("revoked token wrote in an open session")
		}
		if _, err := reader.Get(s.ctx, s.node); err == nil {
			s.Error("revoked token read in an open session")
		}
		s.change()
		if e, open := <-w.events; open {
			s.Errorf("revoked token received event %v", e.Zxid)
		}
		s.ok("waiting for the watch to end", s.ctx.Err())
		if s.loginAndWrite(p, options) == nil {
			s.Error("revoked token wrote in a new session")
		}
	}
	for _, p := range tokenProtocols {
		run(t, p.Name, testUsers(), func(s *scenario) { test(s, p) })
	}
}

func TestRestartingServerUsesCurrentCredentials(t *testing.T) {
	s := newScenario(t, Confined)
	revoked, revoke := s.newToken()
	s.kill(0)
	revoke()
	issued, _ := s.newToken()
	var logins sync.WaitGroup
	defer logins.Wait()
	for _, p := range Protocols {
		logins.Go(func() {
			if err := s.loginAndWrite(p, Options{deployment.Endpoints[:1], issued, long}); err != nil {
				t.Errorf("%s: restarting server rejected a valid token: %v", p.Name, err)
			}
		})
	}
	for _, p := range tokenProtocols {
		logins.Go(func() {
			if s.loginAndWrite(p, Options{deployment.Endpoints[:1], revoked, long}) == nil {
				t.Errorf("%s: restarting server accepted a revoked token", p.Name)
			}
		})
	}
	s.ok("restart", cluster.Run(0))
}

func TestFailedLoginsDoNotLockOutValidToken(t *testing.T) {
	s := newScenario(t, Confined)
	valid := Options{Endpoints: deployment.Endpoints[2:], TTL: long}
	outdated, revoke := s.newToken()
	revoke()
	for _, p := range Protocols {
		for range 10 {
			attempt, cancel := context.WithTimeout(s.ctx, brief)
			_, err := HTTP.Dial(attempt, deployment, Options{valid.Endpoints, outdated, long})
			cancel()
			if err == nil {
				t.Fatal("revoked token opened a session")
			}
		}
		// A new token, because the gateway does not log in again for one that it has accepted.
		token, revoke := s.newToken()
		valid.Token = token
		s.ok(p.Name+": valid token after failed logins", s.loginAndWrite(p, valid))
		revoke()
	}
}
