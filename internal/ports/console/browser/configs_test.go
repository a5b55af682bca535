package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestLargeGrantDoesNotHideConfigs(t *testing.T) {
	in, base := startSecured(t, 1, "/app", "/config")
	for batch := range 40 {
		ops := make([]client.Op, 500)
		for i := range ops {
			ops[i] = client.CreateOp(fmt.Sprintf("/app/%d-%d", batch, i), nil)
		}
		must(t, errorOf(in.app.Multi(t.Context(), ops...)))
	}
	must(t, errorOf(recipes.NewConfig[int](in.app, "/config/limits").Set(t.Context(), 1)))
	p := openURL(t, base+"config")
	p.logIn("web")
	p.shows("limits")
}

func TestConfigIsCreatedAndKeepsItsDraft(t *testing.T) {
	t.Parallel()
	config := recipes.NewConfig[[]int](connect(t, "rival"), "/config/drafts/new")
	p := open(t, "#/config")
	p.click("New configuration")
	p.fill("dialog input", "drafts/new")
	p.click("Continue")
	p.fill("textarea", "[1]")
	p.fill("input[name=comment]", "my reason")
	p.press(kb.Escape)
	p.click("Locks")
	p.shows("Locks")
	must(t, errorOf(config.Set(t.Context(), []int{2})))
	p.visit("#/config/drafts/new")
	p.click("Edit")
	p.click("Save")
	p.shows("Not saved: this configuration was changed", "Theirs, version 1")
	p.fits("conflict")
	p.click("Save over version 1")
	p.shows("Current value, version 2", "my reason", "+   1")
}
