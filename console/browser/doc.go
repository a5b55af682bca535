// Package browser tests the console in a real browser. It is a separate module, so that programs
// that import coxswain do not depend on the browser driver.
package browser
