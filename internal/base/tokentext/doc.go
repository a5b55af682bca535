// Package tokentext generates and recognizes login tokens, which have the form USER:RANDOM.
package tokentext
