// Package browser tests the console in a real browser, and with the site tag also the manual's site.
// It is a separate module, so that programs that import coxswain do not depend on the browser driver.
package browser
