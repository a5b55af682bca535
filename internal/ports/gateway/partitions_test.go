package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func partitionNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("p/", i))
	}
	return names
}

func TestPartitionMemberAwaitsHandoffsInOneRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s := serve(t, cluster, 0)
		all := partitionNames(600)
		native, err := recipes.NewPartitioner(cluster.Client(t), "/work", all).Join(t.Context(), "go")
		if err != nil {
			t.Fatal(err)
		}
		var owned []*recipes.Partition
		for range all {
			owned = append(owned, <-native.C())
		}
		body := func(known []string) string {
			data, _ := json.Marshal(map[string]any{"member": "web@host", "partitions": all, "known": known})
			return string(data)
		}
		assignment := func(wait string, known []string) (a struct{ Partitions, Locks []string }) {
			response := s.expect(t, 200, "POST /v1/partitions/%2Fwork/assignment?wait="+wait, body(append([]string{}, known...)))
			if err := json.Unmarshal([]byte(response.body), &a); err != nil {
				t.Error(err)
			}
			return a
		}
		session := s.open(t, "?ttl=10m")
		joined := s.expect(t, 200, "POST /v1/partitions/%2Fwork/join", body([]string{}), session).contender()
		if a := assignment("5s", nil); len(a.Partitions) > 0 {
			t.Fatalf("offered before their release: %v", a.Partitions)
		}
		var revoked []string
		for _, p := range owned {
			select {
			case <-p.Revoked():
				revoked = append(revoked, p.Name)
				time.AfterFunc(time.Duration(min(len(revoked), 2))*time.Second, func() { _ = p.Release(t.Context()) })
			default:
				defer p.Release(t.Context())
			}
		}
		start := time.Now()
		first := assignment("30s", nil)
		if !slices.Equal(first.Partitions, revoked[:1]) || time.Since(start) >= 2*time.Second {
			t.Fatalf("after %v: got %v, want %v", time.Since(start), first.Partitions, revoked[:1])
		}
		s.expect(t, 200, "POST /v1/locks/"+url.PathEscape(first.Locks[0]), "", session)
		known := first.Partitions
		for len(known) < len(all)/2 && time.Since(start) < 10*time.Second {
			known = assignment("30s", known).Partitions
		}
		if slices.Sort(revoked); !slices.Equal(known, revoked) || len(known) != len(all)/2 {
			t.Errorf("got %d partitions; the other member gave up %d", len(known), len(revoked))
		}
		s.expect(t, 204, "DELETE /v1/partitions/%2Fwork/join?ticket="+joined.Ticket, "", session)
		if a := assignment("30s", known); len(a.Partitions) > 0 {
			t.Errorf("after leaving: %v", a.Partitions)
		}
		t.Cleanup(func() { _ = native.Close(t.Context()) })
	})
}

func TestPartitionMemberNameIsUnique(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := serve(t, servertest.StartVirtual(t, 1), 0)
		const join, member = "POST /v1/partitions/p/join", `{"member":"a","partitions":["x"]}`
		tooMany, _ := json.Marshal(partitionNames(10_001))
		first, second := s.open(t, "?ttl=5s"), s.open(t, "?ttl=10m")
		joined := s.expect(t, 200, join, member, first, "Idempotency-Key: k").contender()
		start := time.Now()
		s.run(t, []step{
			{join + "?wait=1s", member, first + "\nIdempotency-Key: k", 200, joined.Hold},
			{join, `{"member":"","partitions":[]}`, second, 400, "member's name"},
			{join, `{"member":"b"}`, second, 400, "list of partitions"},
			{join, member, second, 204, ""},
			{"POST /v1/partitions/p/assignment", `{"member":"a","partitions":` + string(tooMany) + `}`, "", 400, "the limits are 10000 partitions"},
			{"DELETE /v1/partitions/p/join?ticket=" + joined.Ticket, "", second, 404, "NotHeld"},
			{"DELETE /v1/partitions/p/join", "", second, 400, "ticket"},
			{join + "?wait=30s", member, second, 204, ""}, // ends when the first session expires
			{join, member, second, 200, `"hold":"/partitions/p/members/a@`},
		})
		if waited := time.Since(start); waited > 15*time.Second {
			t.Errorf("joined after %v", waited)
		}
	})
}

func TestPartitionLockExcludesAGoMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := servertest.StartVirtual(t, 1)
		s := serve(t, cluster, 0)
		const name, body = "eu west/1", `{"member": "web", "partitions": ["eu west/1"], "known": []}`
		session := s.open(t, "?ttl=10m")
		joined := s.expect(t, 200, "POST /v1/partitions/%2Fwork/join", body, session).contender()
		var a struct{ Locks []string }
		response := s.expect(t, 200, "POST /v1/partitions/%2Fwork/assignment?wait=5s", body)
		if err := json.Unmarshal([]byte(response.body), &a); err != nil || len(a.Locks) != 1 {
			t.Fatalf("%s: %v", response.body, err)
		}
		s.expect(t, 200, "POST /v1/locks/"+url.PathEscape(a.Locks[0]), "", session)
		s.expect(t, 204, "DELETE /v1/partitions/%2Fwork/join?ticket="+joined.Ticket, "", session)
		native, err := recipes.NewPartitioner(cluster.Client(t), "/work", []string{name}).Join(t.Context(), "go")
		if err != nil {
			t.Fatal(err)
		}
		defer native.Close(t.Context())
		select {
		case p := <-native.C():
			t.Errorf("%s has two owners", p.Name)
			_ = p.Release(t.Context())
		case <-time.After(5 * time.Second):
		}
	})
}
