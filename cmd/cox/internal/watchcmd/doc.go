// Package watchcmd defines the verbs watch, addWatch, removewatches and printwatches.
package watchcmd
