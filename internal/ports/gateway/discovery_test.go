package gateway_test

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestServices(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s := sites[0]
		one, two := s.open(t, ""), s.open(t, "")
		web := `{"address":"10.0.0.7:80","tags":["eu"],"metadata":{"weight":"10"}}`
		s.run(t, []step{
			{"GET /v1/services", "", "", 200, `{"services":[]}`},
			{"GET /v1/services/web", "", "", 200, `{"name":"web","instances":[]}`},
			{"PUT /v1/services/web/a", web, one, 201, `{"service":"web","id":"a","health":"passing","session":"0x`},
			{"PUT /v1/services/web/b", `{"address":"10.0.0.8:80"}`, two, 201, ""},
			{"PUT /v1/services/web/b/health", `{"health":"critical","note":"no database"}`, two, 200, `"health":"critical"`},
			{"GET /v1/services", "", "", 200, `{"services":[{"name":"web"}]}`},
			{"GET /v1/services?instances=true", "", "", 200, `{"services":[{"name":"web","instances":[{"id":"a","address":"10.0.0.7:80","tags":["eu"],"metadata":{"weight":"10"},"health":"passing","since_ms":`},
			{"GET /v1/services/web", "", "", 200, `"health":"critical","note":"no database"`},
			{"GET /v1/services/web?passing=true", "", "Accept: text/plain", 200, "10.0.0.7:80\n"},
			{"GET /v1/services/web?tag=us", "", "", 200, `"instances":[]`},
			{"PUT /v1/services/web/b", `{"address":"10.0.0.9:80"}`, two, 200, `"health":"critical"`}, // it stays
			{"PUT /v1/services/web/b/health", "", two, 200, `"health":"passing"`},
			{"PUT /v1/services/web/a", web, two, 409, "?replace=true"},
			{"PUT /v1/services/web/a/health", "", two, 404, "not registered this instance"},
			{"DELETE /v1/services/web/a", "", two, 404, `"code":"NotRegistered"`},
			{"PUT /v1/services/web/a?replace=true", web, two, 201, ""},
			{"DELETE /v1/services/web/a", "", two, 204, ""},
			{"PUT /v1/services/web/a", web, "", 400, "POST /v1/sessions"},
			{"PUT /v1/services/web/a", `{"address":"10.0.0.7"}`, one, 400, "want HOST:PORT"},
			{"PUT /v1/services/web/a", `{"adress":"10.0.0.7:80"}`, one, 400, "unknown field"},
			{"PUT /v1/services/web/a%2Fb", web, one, 400, "without a slash"},
			{"PUT /v1/services/web/b/health", `{"health":"ill"}`, two, 400, "passing or critical"},
		})
		found, err := recipes.NewRegistry(cluster.Client(t), "/services").Lookup(t.Context(), "web")
		if err != nil || len(found) != 1 || found[0].Address != "10.0.0.9:80" || found[0].Health != recipes.HealthPassing {
			t.Errorf("a program with a client of its own finds %+v, %v", found, err)
		}
		before := s.ask(t, "GET /v1/nodes/services/web/b", "").header.Get("ETag")
		s.run(t, []step{{"PUT /v1/services/web/b", `{"address":"10.0.0.9:80"}`, two, 200, ""}, {"PUT /v1/services/web/b/health", "", two, 200, ""}})
		if after := s.ask(t, "GET /v1/nodes/services/web/b", "").header.Get("ETag"); after != before {
			t.Error("what has not changed was written")
		}
	})
}

func TestRegistrationWithReport(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		session := sites[0].open(t, "")
		sites[0].run(t, []step{
			{"PUT /v1/services/web/a", `{"address":"a:80","report":{"health":"critical","note":"cold"}}`, session, 201, `"health":"critical"`},
			{"GET /v1/services/web", "", "", 200, `"note":"cold"`},
			{"PUT /v1/services/web/a", `{"address":"a:80","report":{"health":"passing"}}`, session, 200, `"health":"passing"`},
			{"PUT /v1/services/web/a", `{"address":"a:80","report":{}}`, session, 400, "want passing or critical"},
			{"PUT /v1/services/web/a", `{"address":"a:80","report":{"health":"passing"},"check":{"ttl":"1m"}}`, session, 400, "mutually exclusive"},
		})
	})
}

func TestElections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, sites := upToDate(t, 1)
		s := sites[0]
		one, two := s.open(t, ""), s.open(t, "")
		s.run(t, []step{{"GET /v1/elections/jobs", "", "", 200, `{"election":"/elections/jobs"`}})
		leaders := s.follow(t, "/v1/elections/jobs?follow=true")
		first := s.ask(t, "POST /v1/elections/jobs", "one", one)
		if first.status != 200 || first.field(t, "hold") == "" {
			t.Fatal(first)
		}
		hold := "Coxswain-Hold: " + first.field(t, "hold")
		s.run(t, []step{
			{"POST /v1/elections/jobs", "again", one, 200, first.body},
			{"POST /v1/elections/jobs", "two", two, 409, `"code":"Held"`},
			{"POST /v1/elections/jobs?wait=10ms", "two", two, 409, `"code":"Held"`},
			{"GET /v1/elections/jobs", "", "", 200, `"text":"one"`},
			{"PUT /v1/elections/jobs", "new", one, 204, ""},
			{"PUT /v1/elections/jobs", "new", two, 404, "no candidate"},
			{"PUT /v1/nodes/report", "1", hold, 201, ""},
			{"DELETE /v1/elections/jobs", "", one + "\n" + hold, 200, `"released":true`},
			{"PUT /v1/nodes/report", "2", hold, 412, `"code":"HoldLost"`},
			{"GET /v1/elections/jobs?since=0x1", "", "", 400, "follow=true"},
			{"POST /v1/elections/", "", one, 400, "no name"},
		})
		var at string
		for _, want := range []string{`{"election":"/elections/jobs"`, `"text":"one"`, `"text":"new"`, `{"election":"/elections/jobs","at":`} {
			e := leaders.next()
			if !strings.Contains(e.data, want) {
				t.Errorf("%+v, want %s", e, want)
			}
			if strings.Contains(want, "one") {
				at = e.id
			}
		}
		if e := s.follow(t, "/v1/elections/jobs?follow=true", "Last-Event-ID: "+at).next(); !strings.Contains(e.data, `"text":"new"`) {
			t.Errorf("continued after %s: %+v", at, e)
		}
		native, err := recipes.NewElection(cluster.Client(t), "/elections/jobs").Campaign(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		s.run(t, []step{{"GET /v1/elections/jobs", "", "", 200, native.Path()}})
	})
}

func TestConfiguration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		s.run(t, []step{
			{"GET /v1/config/limits", "", "", 404, `"code":"NoVersion"`},
			{"PUT /v1/config/limits?comment=first", `{"rate": 100}`, "If-None-Match: *", 200, `{"path":"/config/limits","version":1,"zxid":"0x`},
			{"PUT /v1/config/limits", `{"rate":200}`, "If-None-Match: *", 412, `"code":"Mismatch"`},
			{"PUT /v1/config/limits", `{"rate":200}`, `If-Match: "0x1"`, 412, "the current version is 1"},
			{"PUT /v1/config/limits", `{"rate":`, "", 400, "invalid JSON body"},
			{"GET /v1/config/limits", "", "", 200, `{"rate":100}`},
		})
		read := s.ask(t, "GET /v1/config/limits", "")
		if read.header.Get("Coxswain-Version") != "1" {
			t.Error(read.header)
		}
		s.run(t, []step{
			{"PUT /v1/config/limits", `{"rate":200}`, "If-Match: " + read.header.Get("ETag"), 200, `"version":2`},
			{"GET /v1/config/limits", "", "", 200, `{"rate":200}`},
			{"GET /v1/config/limits?version=1", "", "", 200, `{"rate":100}`},
			{"GET /v1/config/limits?version=7", "", "", 404, `"code":"NoVersion"`},
			{"GET /v1/config/limits?history=true", "", "", 200, `"comment":"first"`},
			{"POST /v1/config/limits?rollback=1", "", "", 200, `"version":3`},
			{"POST /v1/config/limits", "", "", 400, "?rollback=VERSION"},
			{"GET /v1/config/limits", "", "", 200, `{"rate":100}`},
			{"PUT /v1/nodes/config/odd", "no JSON", "", 201, ""},
			{"GET /v1/config/odd", "", "", 409, `"code":"NotJSON"`},
		})
	})
}
