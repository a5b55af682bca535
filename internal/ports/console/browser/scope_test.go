package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
)

// headline waits until the overview has exactly this title.
func (p *tab) headline(text string) {
	p.Helper()
	p.until(fmt.Sprintf(`document.querySelector("h1")?.innerText === %q && document.body.innerText.includes("Log out")`, text))
}

func TestNamespaceIsSelectedOnlyIfNothingIsHidden(t *testing.T) {
	t.Parallel()
	in, base := startSecured(t, 1, "/app")
	root := in.dial("root", "operator")
	for _, name := range []string{"pay", "shop"} {
		must(t, admin.NamespacesOf(root).Create(t.Context(), admin.NamespaceSpec{Namespace: access.Namespace{Name: name}}))
	}
	create(t, root, "/namespaces/pay/key", "pay's value")
	create(t, root, "/app/key", "shared value")
	t.Run("reader of the root", func(t *testing.T) {
		grant(t, root, "r /")
		p := openURL(t, base)
		p.logIn("web")
		p.headline("All is well")
		p.shows("the services below /services, also in each namespace.")
		failOnce(t, root, "/queues/view", "no such view")
		p.headline("1 problem")
		p.shows("/queues/view has 1 failed job")
		p.until(`document.querySelector("#who select").selectedOptions[0].text === "Whole cluster"`)
		p.fits("reader")
		p.click("Services")
		p.shows("Services outside /services are not listed.", "To list a namespace's services, select it")
		openURL(t, base+"nodes/app/key").shows("shared value")
		openURL(t, strings.Replace(base, "#", "?namespace=pay#", 1)).headline("All is well in pay")
	})
	for _, c := range []struct{ grants, page, text, search string }{
		{"r /namespaces/pay", "", "All is well in pay", "?namespace=pay"},
		{"r /namespaces/pay", "", "the services below /services in pay.", "?namespace=pay"},
		{"r /namespaces/pay", "nodes/namespaces/pay/key", "pay's value", ""},
		{"r /namespaces/pay\nr /app", "", "Not fully checked", ""},
		{"r /namespaces/pay\nr /namespaces/shop", "", "Not fully checked", ""},
	} {
		t.Run(c.grants+" "+c.page, func(t *testing.T) {
			grant(t, root, c.grants)
			p := openURL(t, base+c.page)
			p.shows("Log out", c.text)
			p.until(fmt.Sprintf(`location.search === %q`, c.search))
		})
	}
}

func TestOverviewAdmitsThatItsQueueSearchStopped(t *testing.T) {
	in, base := startSecured(t, 1, "/app")
	for batch := range 41 {
		ops := make([]client.Op, 500)
		for i := range ops {
			ops[i] = client.CreateOp(fmt.Sprintf("/app/%d-%d", batch, i), nil)
		}
		must(t, errorOf(in.app.Multi(t.Context(), ops...)))
	}
	p := openURL(t, base)
	p.logIn("root")
	p.headline("No problems found")
	p.shows("Not fully checked: queues.")
	failOnce(t, in.dial("root", "operator"), "/queues/late", "failed")
	p.shows("/queues/late has 1 failed job")
}
