// Package spin checks Promela models with the Spin model checker. It needs spin and gcc.
package spin
