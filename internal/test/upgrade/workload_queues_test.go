//go:build linux

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestWorkloadTTLNodeExpiresAboveEmptyQueue(t *testing.T) {
	wantServed(t, deployment{}, (*site).expireTTLNodeAboveQueue)
}

func TestWorkloadQueuesFitHardLimitBelowSoftOne(t *testing.T) {
	wantServed(t, deployment{}, (*site).queuePerRequestBelowSoftLimit)
}

func TestWorkloadContainerNamedItemsIsDeletedAfterRestore(t *testing.T) {
	wantServed(t, deployment{ContainerGrace: time.Second}, (*site).emptyContainerAfterRestore)
}

func TestWorkloadBusyLimiterAdoptsHigherRate(t *testing.T) {
	wantServed(t, deployment{}, (*site).raiseBusyLimiter)
}

// finishQueue leaves an empty queue at path.
func (s *site) finishQueue(path string) error {
	queue := recipes.NewQueue(s.writer, path)
	id, err := queue.Put(s.ctx, nil)
	if err != nil {
		return err
	}
	return queue.Cancel(s.ctx, id)
}

// awaitReaper waits until condition holds, which must take only a few rounds of the reaper.
func (s *site) awaitReaper(condition func() bool) error {
	ctx, cancel := context.WithTimeout(s.ctx, 15*time.Second)
	defer cancel()
	return testkit.Wait(ctx, condition)
}

// queuePerRequestBelowSoftLimit uses a quota whose hard limit was lowered below its soft one.
func (s *site) queuePerRequestBelowSoftLimit() error {
	root := s.dialSuperUser()
	_, _, err := root.Create(s.ctx, "/app", nil)
	check(s.t, err)
	check(s.t, admin.ChangeQuota(s.ctx, root, "/app", func(q *access.Quota) { q.Nodes = access.Limit{Soft: 8000, Hard: 100} }))
	for i := range 100 {
		_ = s.awaitReaper(func() bool {
			err = s.finishQueue(fmt.Sprint("/app/replies/", i))
			return !errors.Is(err, client.ErrQuotaExceeded)
		})
		if err != nil {
			return fmt.Errorf("request %d: %w", i+1, err)
		}
	}
	return nil
}

// expireTTLNodeAboveQueue puts the TTL node below a container that has data.
func (s *site) expireTTLNodeAboveQueue() error {
	_, err := s.writer.Multi(s.ctx,
		client.CreateOp("/jobs", []byte("settings"), client.Container()),
		client.CreateOp("/jobs/7", nil, client.TTL(2*time.Second)))
	if err := errors.Join(err, s.finishQueue("/jobs/7/replies")); err != nil {
		return err
	}
	err = s.awaitReaper(func() bool {
		_, exists, err := s.writer.Exists(s.ctx, "/jobs/7")
		return err == nil && !exists
	})
	if err != nil {
		return errors.New("the TTL node does not expire")
	}
	return nil
}

// emptyContainerAfterRestore uses a container that is no queue, although it is named items.
func (s *site) emptyContainerAfterRestore() error {
	const item = "/order/items/apple"
	_, err := s.writer.Multi(s.ctx, client.CreateOp("/order", []byte("customer")), client.CreateOp(item, nil, client.ContainerParents()))
	if err != nil {
		return err
	}
	if err := s.restore(); err != nil {
		return err
	}
	c := s.dial(0, client.Config{})
	if err := c.Delete(s.ctx, item); err != nil {
		return err
	}
	_ = s.awaitReaper(func() bool {
		err = c.Delete(s.ctx, "/order")
		return !errors.Is(err, client.ErrNotEmpty)
	})
	return err
}

func (s *site) raiseBusyLimiter() error {
	limiter := buildProgram(s.t, s.commit, "limiter")
	if output, err := exec.CommandContext(s.ctx, limiter, s.addrs["native"]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}
