package gateway_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
)

const targets = "GET /v1/prometheus/targets"

func TestPrometheusTargets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, sites := upToDate(t, 1)
		s := sites[0]
		const (
			db = `{"targets":["[::1]:5432"],"labels":{"__meta_coxswain_health":"critical","__meta_coxswain_id":"b","__meta_coxswain_service":"db"}}`
			// The key that is a valid label name wins a collision.
			web = `{"targets":["10.0.0.7:80"],"labels":{"__meta_coxswain_health":"passing","__meta_coxswain_id":"a",` +
				`"__meta_coxswain_metadata_a_b":"2","__meta_coxswain_metadata_gr__e":"4","__meta_coxswain_service":"web","__meta_coxswain_tags":",eu,metrics,"}}`
		)
		s.run(t, []step{
			{targets, "", "", 200, "[]"},
			{"PUT /v1/services/web/a?persistent=true", `{"address":"10.0.0.7:80","tags":["eu","metrics"],"metadata":{"a.b":"1","a_b":"2","a~b":"3","größe":"4"}}`, "", 201, ""},
			{"PUT /v1/services/db/b?persistent=true", `{"address":"[::1]:5432"}`, "", 201, ""},
			{"PUT /v1/services/db/b/health?persistent=true", `{"health":"critical"}`, "", 200, ""},
			{targets, "", "Accept: application/json", 200, "[" + db + "," + web + "]"},
			{targets + "?level=stale&passing=true", "", "", 200, "[" + web + "]"},
			{targets + "?tag=metrics", "", "", 200, "[" + web + "]"},
			{targets + "?service=db", "", "", 200, "[" + db + "]"},
			{targets + "?service=none", "", "", 200, "[]"},
			{targets + "?service=", "", "", 400, ""},
			{targets + "?service=web/a", "", "", 400, ""},
			{targets + "?service=web&service=db", "", "", 400, ""},
		})
	})
}

func TestPrometheusTargetsAreNeverPartial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster, c := startWithSuperUser(t)
		spec, users := admin.NamespaceSpec{Namespace: access.Namespace{Name: "pay"}}, admin.UsersOf(c)
		setup := cmp.Or(admin.NamespacesOf(c).Create(ctx, spec), users.Put(ctx, "bob", "pay"))
		token, err := users.NewToken(ctx, "bob", "t", time.Hour)
		if err := cmp.Or(setup, err); err != nil {
			t.Fatal(err)
		}
		root, bob, instance := basic("root", "secret"), "Authorization: Bearer "+token.Reveal(), `{"address":"10.0.0.7:80"}`
		serve(t, cluster, 0).run(t, []step{
			{"PUT /v1/services/web/a?persistent=true", instance, root, 201, ""},
			{"PUT /v1/services/db/b?persistent=true", instance, root, 201, ""},
			{"PUT /v1/services/api/c?persistent=true&namespace=pay", `{"address":"10.0.0.9:80"}`, bob, 201, ""},
			{targets + "?namespace=pay", "", bob, 200, `[{"targets":["10.0.0.9:80"],"labels":{"__meta_coxswain_health":"passing","__meta_coxswain_id":"c","__meta_coxswain_service":"api"}}]`},
			{targets + "?namespace=pay", "", "", 403, ""},
			{targets + "?namespace=typo", "", root, 400, "no namespace"},
			{"PUT /v1/acl/services/db/b", `{"acl":["user:root:cdrwa"]}`, root, 200, ""},
			{targets, "", "", 403, ""},
			{targets + "?service=db", "", "", 403, ""},
			{targets + "?service=web", "", "", 200, "10.0.0.7:80"},
		})
	})
}
