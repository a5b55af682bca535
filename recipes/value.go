package recipes

import (
	"context"
	"encoding/json"

	"github.com/coxswain-io/coxswain/client"
)

// A Value is a small shared variable, such as the name of a primary or the current file. It is
// stored in one node, verbatim if T is []byte or string and as JSON otherwise. An empty node
// represents the zero value.
//
//	/app/primary    "db-3"    persistent; created with its parents
//
// A value's version is the zxid that wrote it, or 0 if the node does not exist. Versions increase
// and never repeat, even if the node is recreated or an old value is restored, so there is no ABA
// problem.
//
// It provides these guarantees:
//
//   - [Value.CompareAndSet] succeeds only if no write has occurred since the version was read.
//   - [Value.Update] never loses a concurrent change. Under contention some caller always makes
//     progress, and all have similar chances, but they are not served in order.
//   - Reads reflect all writes completed before the call.
//
// Reads return [ErrInvalid] if another program stores data that does not decode as T. A value may
// be stale by the time it is used; protect time-sensitive actions with a [Hold].
//
// Get costs one read, and Set and CompareAndSet one write. Update costs a read and a write, plus a
// read and a write per conflict, after a growing random delay.
//
// A Value is stateless and safe for concurrent use. It corresponds to single-key STM in etcd and to
// Curator's SharedValue, whose version resets when the node is recreated. See [Config] for history,
// validation and rollback, and [Counter] for numbers.
type Value[T any] struct{ node atomicNode }

// NewValue returns the value at path, which need not exist. It does not contact the service.
func NewValue[T any](c *client.Client, path string) *Value[T] {
	return &Value[T]{atomicNode{c: c, path: path}}
}

// Get returns the value and its version, both zero if unset. If the data does not decode as T, it
// returns the version and [ErrInvalid]. Other errors come from [client.Client.Get].
func (v *Value[T]) Get(ctx context.Context) (T, client.Zxid, error) {
	value, version, err := v.decode(v.node.read(ctx))
	return value, version, failed("get", v.node.path, err)
}

// Set stores value and returns the new version. If ctx is done first, the write may still be
// applied. Set fails with [ErrInvalid] if value cannot be encoded as JSON, or an error from
// [client.Client.Create] or [client.Client.Set].
func (v *Value[T]) Set(ctx context.Context, value T) (client.Zxid, error) {
	data, err := v.encode(value)
	if err != nil {
		return 0, failed("set", v.node.path, err)
	}
	now, err := v.node.set(ctx, data)
	return now.mzxid, failed("set", v.node.path, err)
}

// CompareAndSet stores value if the current version equals version, where 0 means unset. It returns
// the resulting version and whether the swap occurred. If ctx is done first, the write may still be
// applied. It fails like [Value.Set].
func (v *Value[T]) CompareAndSet(ctx context.Context, version client.Zxid, value T) (now client.Zxid, swapped bool, err error) {
	data, err := v.encode(value)
	if err != nil {
		return 0, false, failed("set", v.node.path, err)
	}
	held, swapped, err := v.node.compareAndSet(ctx, version, data, nil, nil)
	return held.mzxid, swapped, failed("set", v.node.path, err)
}

// Update calls change with the current value, or the zero value if unset, and stores and returns
// the result with its version. It retries on conflict, so change must have no side effects. If
// change fails, Update writes nothing and wraps the error. If ctx is done first, the write may
// still be applied. Other errors come from [Value.Get] or [Value.Set].
func (v *Value[T]) Update(ctx context.Context, change func(T) (T, error)) (T, client.Zxid, error) {
	value, version, err := v.update(ctx, change)
	return value, version, failed("update", v.node.path, err)
}

func (v *Value[T]) update(ctx context.Context, change func(T) (T, error)) (none T, version client.Zxid, err error) {
	retry := newBackoff()
	now, err := v.node.read(ctx)
	for {
		var value T
		if value, version, err = v.decode(now, err); err != nil {
			return none, 0, err
		}
		if value, err = change(value); err != nil {
			return none, 0, err
		}
		data, err := v.encode(value)
		if err != nil {
			return none, 0, err
		}
		swapped := false
		now, swapped, err = v.node.compareAndSet(ctx, version, data, nil, nil)
		if swapped || err != nil {
			return value, now.mzxid, err
		}
		if now, err = v.node.afterConflict(ctx, &retry, now); err != nil {
			return none, 0, err
		}
	}
}

// encode returns the data for a value.
func (v *Value[T]) encode(value T) ([]byte, error) {
	switch x := any(value).(type) {
	case []byte:
		return x, nil
	case string:
		return []byte(x), nil
	}
	data, err := marshal(value)
	if err != nil {
		return nil, invalid(err)
	}
	return data, nil
}

// decode converts the result of a read to a value and its version.
func (v *Value[T]) decode(now content, err error) (T, client.Zxid, error) {
	var value, none T
	if err != nil {
		return none, 0, err
	}
	switch x := any(&value).(type) {
	case *[]byte:
		*x = now.data
	case *string:
		*x = string(now.data)
	default:
		if len(now.data) == 0 {
			break
		}
		if err := json.Unmarshal(now.data, &value); err != nil {
			return none, now.mzxid, invalid(err)
		}
	}
	return value, now.mzxid, nil
}
