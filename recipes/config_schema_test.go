package recipes_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

const rateUpTo10 = `{"properties":{"rate":{"maximum":10}}}`

func setRate(t *testing.T, cf *recipes.Config[limits], n int, options ...recipes.ConfigSetOption) recipes.Versioned[limits] {
	t.Helper()
	v, err := cf.Set(within(t), limits{n}, options...)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestConfigSchemaChecksEveryWrite(t *testing.T) {
	cf, _ := configs(t)
	setRate(t, cf, 50)
	file := "\ufeff{\r\n  \"properties\": {\"rate\": {\"maximum\": 10}}\r\n}\r\n"
	_, withSchema := cf.Set(within(t), limits{11}, recipes.WithSchema([]byte(file)))
	if schema, err := cf.Schema(within(t)); schema != nil || err != nil {
		t.Errorf("after a rejected write: %s, %v", schema, err)
	}
	setRate(t, cf, 5, recipes.WithSchema([]byte(file)))
	_, set := cf.Set(within(t), limits{11})
	_, update := cf.Update(within(t), func(l limits) (limits, error) { return limits{l.Rate + 6}, nil })
	_, rollback := cf.Rollback(within(t), 1)
	for i, err := range []error{withSchema, set, update, rollback} {
		if !errors.Is(err, recipes.ErrInvalid) || !strings.Contains(err.Error(), "rate: maximum:") {
			t.Errorf("write %d: %v", i, err)
		}
	}
	for _, bad := range []string{" ", "null", "{", `{"type":"integr"}`} {
		if _, err := cf.Set(within(t), limits{1}, recipes.WithSchema([]byte(bad))); !errors.Is(err, recipes.ErrInvalid) {
			t.Errorf("schema %q: %v", bad, err)
		}
	}
	if schema, err := cf.Schema(within(t)); string(schema) != rateUpTo10 {
		t.Errorf("schema: %s, %v", schema, err)
	}
	if history, err := cf.History(within(t)); len(history) != 2 || history[1].Value.Rate != 50 {
		t.Errorf("history: %+v, %v", history, err)
	}
	if v, err := cf.Rollback(within(t), 1, recipes.WithSchema(nil)); v.Value.Rate != 50 {
		t.Errorf("without the schema: %+v, %v", v, err)
	}
}

func TestConfigSchemaChangeOvertakesWrite(t *testing.T) {
	for name, change := range map[string]func(*recipes.Config[limits], *client.Client) error{
		"by a set": func(cf *recipes.Config[limits], _ *client.Client) error {
			_, err := cf.Set(context.Background(), limits{1}, recipes.WithSchema([]byte(rateUpTo10)))
			return err
		},
		"directly": func(_ *recipes.Config[limits], c *client.Client) error {
			_, err := c.Multi(context.Background(), client.CreateOp("/c/.schema", nil, client.IfAbsent()), client.SetOp("/c/.schema", []byte(rateUpTo10)))
			return err
		},
	} {
		for _, before := range []string{"", `{"type":"object"}`} {
			cf, c := configs(t)
			setRate(t, cf, 1, recipes.WithSchema([]byte(before)))
			changed := false
			_, err := cf.Update(within(t), func(limits) (_ limits, err error) {
				if !changed {
					changed, err = true, change(cf, c)
				}
				return limits{11}, err
			})
			if !errors.Is(err, recipes.ErrInvalid) {
				t.Errorf("schema %q changed %s: %v", before, name, err)
			}
		}
	}
}

func TestConfigReadersAgreeOnLastValidValue(t *testing.T) {
	cf, c := configs(t)
	setRate(t, cf, 1, recipes.WithSchema([]byte(rateUpTo10)))
	running, err := cf.Watch(within(t))
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	// No watch can see the rate of 2 as the current value, because its transaction overwrites it.
	_, err = cf.Set(within(t), limits{2}, recipes.CommitWith(func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
		return c.Multi(ctx, append(ops, client.SetOp("/c", []byte(`{"rate":11}`)))...)
	}))
	if err != nil {
		t.Fatal(err)
	}
	follow(t, running, rate(2))
	if v, err := cf.Get(within(t)); !errors.Is(err, recipes.ErrInvalid) || v.Value.Rate != 0 {
		t.Errorf("get: %+v, %v", v, err)
	}
	// A client without schemas also puts invalid values into the history.
	_, err = c.Multi(within(t), client.SetOp("/c", []byte(`{"rate":12}`)), client.CreateOp("/c/v-0000000003", []byte(`{"value":{"rate":12}}`)))
	if err != nil {
		t.Fatal(err)
	}
	started, err := cf.Watch(within(t))
	if err != nil {
		t.Fatal(err)
	}
	defer started.Close()
	if v, _ := started.Value(); v.Value.Rate != 2 || !errors.Is(started.Err(), recipes.ErrInvalid) {
		t.Errorf("a new watch: %+v, %v", v, started.Err())
	}
}

func TestConfigReadersAgreeAfterADirectWrite(t *testing.T) {
	for name, c := range map[string]struct {
		path, data string
		want       int
	}{
		"an empty value": {"/c", "", 9},
		"a whole float":  {"/c", `{"rate":7.0}`, 7},
	} {
		t.Run(name, func(t *testing.T) {
			cf, writer := configs(t)
			setRate(t, cf, 1, recipes.WithSchema([]byte(rateUpTo10)))
			setRate(t, cf, 9)
			running, err := cf.Watch(within(t))
			must(t, err)
			defer running.Close()
			must(t, errorOf(writer.Set(within(t), c.path, []byte(c.data))))
			started, err := cf.Watch(within(t))
			must(t, err)
			defer started.Close()
			if v, _ := started.Value(); v.Value.Rate != c.want {
				t.Errorf("a new watch has %+v", v)
			}
			for v, changed := running.Value(); v.Value.Rate != c.want; v, changed = running.Value() {
				done(t, "the running watch", changed)
			}
		})
	}
}

func TestConfigWatchFollowsADirectWriteOfTheSchema(t *testing.T) {
	cf, c := configs(t)
	setRate(t, cf, 9, recipes.WithSchema([]byte(rateUpTo10)))
	w, err := cf.Watch(within(t))
	must(t, err)
	defer w.Close()
	must(t, errorOf(c.Set(within(t), "/c/.schema", []byte(`{"properties":{"rate":{"maximum":5}}}`))))
	for _, changed := w.Value(); !errors.Is(w.Err(), recipes.ErrInvalid); _, changed = w.Value() {
		done(t, "the error", changed)
	}
	if v, _ := w.Value(); v.Value.Rate != 9 {
		t.Errorf("the watch has changed to %+v", v)
	}
}

func TestConfigSchemaGetsTheConfigsACL(t *testing.T) {
	for _, hasValue := range []bool{true, false} {
		t.Run(fmt.Sprint("value=", hasValue), func(t *testing.T) {
			cf, c := configs(t)
			if hasValue {
				setRate(t, cf, 1)
			} else {
				must(t, errorOf(c.Multi(within(t), client.CreateOp("/c", nil, client.Parents()))))
			}
			list := access.List{{Perms: access.Read | access.Write | access.Create, ID: access.Anyone}}
			must(t, errorOf(c.SetACL(within(t), "/c", list)))
			setRate(t, cf, 2, recipes.WithSchema([]byte(rateUpTo10)))
			if got, _, err := c.ACL(within(t), "/c/.schema"); !slices.Equal(got, list) {
				t.Errorf("the schema has the ACL %v: %v", got, err)
			}
		})
	}
}

func TestConfigWithDamagedSchemaFailsClosed(t *testing.T) {
	cf, c := configs(t)
	setRate(t, cf, 1, recipes.WithSchema([]byte(rateUpTo10)))
	if _, err := c.Set(within(t), "/c/.schema", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := cf.Set(within(t), limits{2}); !errors.Is(err, recipes.ErrInvalid) {
		t.Errorf("set: %v", err)
	}
	setRate(t, cf, 2, recipes.WithSchema([]byte(rateUpTo10)))
}

func TestConfigDeleteRemovesSchema(t *testing.T) {
	for _, nested := range []bool{false, true} {
		cf, c := configs(t)
		setRate(t, cf, 1, recipes.WithSchema([]byte(rateUpTo10)))
		if nested {
			if _, err := recipes.NewConfig[json.RawMessage](c, "/c/eu").Set(within(t), []byte(`{"rate":11}`)); err != nil {
				t.Fatal(err)
			}
		}
		if err := cf.Delete(within(t)); err != nil {
			t.Fatal(err)
		}
		if _, exists, err := c.Exists(within(t), "/c"); exists != nested || err != nil {
			t.Errorf("nested %v: exists %v, %v", nested, exists, err)
		}
		setRate(t, cf, 11)
	}
}

func TestConfigRejectsReservedNames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, c := startWithRoot(t)
		for _, name := range []string{"a/v-0000000009", "a/v-0000000009/b", "a/.schema", "a/.schema/b"} {
			wantError(t, name, errorOf(recipes.NewConfig[int](c, name).Set(within(t), 1)), client.ErrBadArguments)
		}
		for _, name := range []string{"a", "a/v-9", "a/v-0000000009x"} {
			must(t, errorOf(recipes.NewConfig[int](c, name).Set(within(t), 1)))
		}
		wantError(t, "a history entry", errorOf(recipes.NewConfig[int](c, "a/v-0000000001").Set(within(t), 1)), client.ErrBadArguments)
		if history, err := recipes.NewConfig[int](c, "a").History(within(t)); len(history) != 1 || err != nil {
			t.Errorf("history: %+v, %v", history, err)
		}
		const existing = "/pay/v-0000000009"
		must(t, errorOf(c.Multi(within(t), client.CreateOp("/pay", nil), client.CreateOp(existing, []byte("1")),
			client.CreateOp(existing+"/v-0000000001", []byte(`{"value":1}`)))))
		if v, err := recipes.NewConfig[int](c, existing).Set(within(t), 2); v.Version != 2 || err != nil {
			t.Errorf("an existing config: %+v, %v", v, err)
		}
	})
}
