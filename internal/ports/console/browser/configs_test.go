package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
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
	p.shows("You have an unsaved draft of this configuration")
	p.click("Edit")
	p.click("Save")
	p.shows("Not saved: this configuration was changed", "Theirs, version 1")
	p.fits("conflict")
	p.click("Save over version 1")
	p.shows("Current value, version 2", "my reason", "+   1")
}

func TestNewConfigKeepsExistingValue(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	const dsn = "postgres://prod:5432"
	create(t, c, "/config/dsn", dsn)
	p := open(t, "#/config")
	p.shows("dsn")
	p.click("New configuration")
	p.fill("dialog input", "dsn")
	p.click("Continue")
	p.shows("This configuration already exists", dsn, "the history will not keep it")
	p.until(`!document.querySelector("textarea")`)
	p.click("Edit")
	p.until(fmt.Sprintf(`document.querySelector("textarea")?.value === %q`, dsn))

	// The value appears while the editor for a new configuration is open.
	p = open(t, "#/config/late?edit=new")
	p.fill("textarea", "1")
	create(t, c, "/config/late", dsn)
	p.click("Save")
	p.shows("Not saved", "+ "+dsn)
	wantData(t, c, "/config/late", dsn)
}

func TestConfigCannotBeNamedLikeAVersion(t *testing.T) {
	t.Parallel()
	must(t, errorOf(recipes.NewConfig[int](connect(t, "other"), "pay/limits").Set(t.Context(), 1)))
	p := open(t, "#/config")
	p.click("New configuration")
	p.fill("dialog input", "pay/limits/v-0000000009")
	p.click("Continue")
	p.shows("the name v-0000000009 is reserved")
	p.fits("reserved name")
	p.visit("#/config/pay/limits/v-0000000009/below?edit=new")
	p.fill("textarea", "2")
	p.click("Save")
	p.shows("the name v-0000000009 is reserved")
	p.click("Discard")
	p.visit("#/config/pay/limits")
	p.shows("Current value, version 1")
	p.until(`document.querySelectorAll("[aria-label=History] tbody tr").length === 1`)
}

func TestConfigVersionsAreCompared(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	config := recipes.NewConfig[string](c, "/config/compared")
	for _, value := range []string{"first", "second", "third"} {
		must(t, errorOf(config.Set(t.Context(), value)))
	}
	p := open(t, "#/config/compared")
	p.shows("Changes in version 3")
	p.do(chromedp.SendKeys(chromedp.CSS("main select"), kb.ArrowDown))
	p.shows("Changes from version 1 to version 3", `- "first"`, `+ "third"`)
	p.fits("compared")
	p.click("Roll back")
	p.clickOn("dialog .danger")
	p.shows("Current value, version 4", "Changes in version 4")
	p.visit("#/config/compared?version=99")
	p.shows("Version 99 is not in the history")

	must(t, errorOf(c.Set(t.Context(), "/config/compared", nil)))
	p.shows("This configuration has no value")
	p.click("Roll back")
	p.clickOn("dialog .danger")
	p.shows("Current value, version 5")
}

func TestSchemaErrorAppearsBeforeSaving(t *testing.T) {
	t.Parallel()
	c := connect(t, "other")
	config := recipes.NewConfig[map[string]int](c, "/config/validated")
	schema := recipes.WithSchema([]byte(`{"properties":{"rate":{"type":"integer"}}}`))
	must(t, errorOf(config.Set(t.Context(), map[string]int{"rate": 1}, schema)))
	p := open(t, "#/config")
	p.shows("validated")
	p.until(`!document.body.innerText.includes(".schema")`)
	p.click("validated")
	p.shows("Schema", `"type": "integer"`)
	p.click("Edit")
	p.fill("textarea", `{"rate": "<b>many</b>"}`)
	p.shows(`rate: type: "<b>many</b>" does not match "integer"`)
	p.fits("schema error")
	p.click("Save")
	p.shows("Not saved")
	wantData(t, c, "/config/validated", `{"rate":1}`)
	p.fill("textarea", `{"rate": 2}`)
	p.until(`document.querySelector("textarea").ariaInvalid === "false"`)
	p.click("Save")
	p.shows("Current value, version 2")
	must(t, errorOf(c.Set(t.Context(), "/config/validated", []byte(`{"rate":null}`))))
	p.shows("Readers ignore the current value", "rate: type: null")
	p.fits("invalid value")
}
