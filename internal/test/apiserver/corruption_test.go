package apiserver

import (
	"context"
	"errors"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/storage/etcd3"
	upstream "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
)

// errCorrupt has the text that the upstream tests look for.
var errCorrupt = errors.New("bits flipped")

// A transformer stands in for encryption at rest. Tests replace it while the storage is in use.
type transformer struct {
	original *upstream.PrefixTransformer
	current  atomic.Pointer[value.Transformer]
}

func newTransformer() *transformer {
	t := &transformer{original: upstream.NewPrefixTransformer([]byte(valuePrefix), false)}
	t.replace(t.original)
	return t
}

func (t *transformer) replace(next value.Transformer) (undo func()) {
	previous := t.current.Swap(&next)
	return func() { t.current.Store(previous) }
}

func (t *transformer) TransformFromStorage(ctx context.Context, data []byte, c value.Context) ([]byte, bool, error) {
	return (*t.current.Load()).TransformFromStorage(ctx, data, c)
}

func (t *transformer) TransformToStorage(ctx context.Context, data []byte, c value.Context) ([]byte, error) {
	return (*t.current.Load()).TransformToStorage(ctx, data, c)
}

func (t *transformer) UpdateTransformer(modify upstream.TransformerModifier) func() {
	return t.replace(modify(*t.current.Load()))
}

func (t *transformer) UpdatePrefixTransformer(modify upstream.PrefixTransformerModifier) func() {
	return t.replace(modify(upstream.NewPrefixTransformer([]byte(valuePrefix), false)))
}

// A codec fails to decode while corrupt is set.
type codec struct {
	runtime.Codec
	corrupt atomic.Bool
}

func (c *codec) Decode(data []byte, kind *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	if c.corrupt.Load() {
		return nil, nil, errCorrupt
	}
	return c.Codec.Decode(data, kind, into)
}

type unreadable struct{ value.Transformer }

func (unreadable) TransformFromStorage(context.Context, []byte, value.Context) ([]byte, bool, error) {
	return nil, false, errCorrupt
}

// corruptObjectError returns errCorrupt in the unexported type that marks a corrupt object.
func corruptObjectError(ctx context.Context) error {
	_, _, err := etcd3.WithCorruptObjErrorHandlingTransformer(unreadable{}).TransformFromStorage(ctx, nil, nil)
	return err
}
