package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
)

// firstUse is how many rounds' time a driver spends on an operation before its first heat, so that
// Node has compiled the code.
const firstUse = 3

// A grid compares each of coxswain's clients with the client that it replaces.
type grid struct {
	rounds              int
	duration, jvmWarmup time.Duration
	baseline, etcd      string
	security            *security // nil: plaintext, without logins
	table               io.Writer
	failures            []error
}

func gridCommand() *cli.Command {
	return &cli.Command{
		Name: "grid", Usage: "compare each client with its peer's own client, and print a Markdown table", HideHelpCommand: true,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "only", Usage: "measure only the cells that match `CLIENT/OPERATION/SIZE/CALLERS,…`; " +
				"* matches any element, and trailing elements are optional"},
			&cli.BoolFlag{Name: "list", Usage: "print the selected cells without measuring"},
			&cli.IntFlag{Name: "rounds", Value: 5, Usage: "number of interleaved rounds, after one that warms up"},
			&cli.DurationFlag{Name: "duration", Value: 300 * time.Millisecond, Usage: "measurement time per client and round"},
			&cli.DurationFlag{Name: "jvm-warmup", Value: 24 * time.Second, Usage: "time under load before ZooKeeper is measured"},
			&cli.BoolFlag{Name: "tls", Usage: "use TLS and logins"},
			&cli.StringFlag{Name: baseline, Usage: "also measure the checkout in `DIR`, after make binaries clients has run there"},
			&cli.StringFlag{Name: "etcd", Value: "bin/peers-etcd", Usage: "etcd server executable `FILE`"},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action:       runGrid,
	}
}

func runGrid(c *cli.Context) error {
	g := &grid{
		rounds: c.Int("rounds"), duration: c.Duration("duration"), jvmWarmup: c.Duration("jvm-warmup"),
		baseline: c.String(baseline), etcd: c.String("etcd"), table: os.Stdout,
	}
	cells, err := selectCells(words(c.String("only")))
	switch {
	case err != nil:
		return usageError{err}
	case c.NArg() > 0:
		return usageError{fmt.Errorf("unexpected argument %q", c.Args().First())}
	case g.rounds < 1 || g.duration <= 0 || g.jvmWarmup <= 0:
		return usageError{errors.New("rounds and durations must be positive")}
	case c.Bool("list"):
		for _, each := range cells {
			fmt.Println(each)
		}
		return nil
	}
	transport := "Connections use plaintext, without logins."
	if c.Bool("tls") {
		if g.security, err = newSecurity(c.Context); err != nil {
			return err
		}
		defer os.RemoveAll(g.security.dir)
		transport = securityNote
	}
	fmt.Fprintf(g.table, "Medians and ranges of %d rounds of %v on %s.\ncoxswain %s, ZooKeeper %s, etcd %s, Redis %s.\n%s\n\n%s\n",
		g.rounds, g.duration, machine(), commit(), packaged("zookeeper"), moduleIn(g.etcd, "go.etcd.io/etcd/server/v3"),
		packaged("redis-server"), transport, gridHeader(g.baseline != ""))
	for _, shared := range groupBy(cells, func(c cell) string { return c.system }) {
		if err := g.runSystem(c.Context, shared); err != nil {
			g.failures = append(g.failures, fmt.Errorf("%s: %w", shared[0].system, err))
			break
		}
	}
	return errors.Join(g.failures...)
}

// runSystem starts one peer's servers beside coxswain's, and measures cells on them.
func (g *grid) runSystem(ctx context.Context, cells []cell) (err error) {
	var hosts []*host // the peer, coxswain, and the baseline if there is one
	defer func() {
		for _, h := range hosts {
			err = errors.Join(err, h.close())
		}
	}()
	peer, err := g.startPeer(ctx, cells[0].system)
	if err != nil {
		return err
	}
	hosts = append(hosts, peer)
	for _, checkout := range slices.DeleteFunc([]string{".", g.baseline}, func(dir string) bool { return dir == "" }) {
		h, err := g.startCheckout(ctx, checkout, peer.size)
		if err != nil {
			return err
		}
		hosts = append(hosts, h)
	}
	for _, heat := range groupBy(cells, cell.heat) {
		if err := g.runHeat(ctx, heat, hosts[0], hosts[1:]); err != nil {
			return err
		}
		if peer.compact != nil {
			if err := peer.compact(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// A contender is one client library on one set of servers.
type contender struct {
	host    *host
	library string
}

// runHeat measures cells in interleaved rounds, and prints their rows. A contender that fails is
// recorded in g.failures, and sits out the remaining rounds.
func (g *grid) runHeat(ctx context.Context, cells []cell, peer *host, checkouts []*host) error {
	order := []contender{{peer, cells[0].peer}}
	for _, same := range groupBy(cells, func(c cell) string { return c.client }) {
		for _, h := range checkouts {
			order = append(order, contender{h, same[0].client})
		}
	}
	scores := map[contender]*score{}
	for _, each := range order {
		scores[each] = &score{rates: map[string]series{}}
	}
	for round := range g.rounds + 1 {
		for _, each := range rotated(order, round) {
			s := scores[each]
			if s.err != nil {
				continue
			}
			var rates map[string]float64
			rates, s.err = each.measure(ctx, cells[0].heat().gridLoad, g.duration)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if s.err != nil {
				g.failures = append(g.failures, fmt.Errorf("%v: %s on %s: %w", cells[0], each.library, each.host.name, s.err))
			}
			if round > 0 {
				for operation, rate := range rates {
					s.rates[operation] = append(s.rates[operation], rate)
				}
			}
		}
	}
	for _, c := range cells {
		var base *score
		if len(checkouts) > 1 {
			base = scores[contender{checkouts[1], c.client}]
		}
		fmt.Fprintln(g.table, gridRow(c, scores[contender{checkouts[0], c.client}], scores[order[0]], base))
	}
	return nil
}

// measure runs l once, and returns the rates by operation. After a failure, the next call starts a
// new driver.
func (c contender) measure(ctx context.Context, l gridLoad, duration time.Duration) (_ map[string]float64, err error) {
	d := c.host.drivers[c.library]
	if d == nil {
		if d, err = c.host.startDriver(ctx, c.library); err != nil {
			return nil, err
		}
		c.host.drivers[c.library] = d
	}
	if !slices.Contains(d.used, l.operation) {
		d.used = append(d.used, l.operation)
		duration *= 1 + firstUse
	}
	operations := []string{l.operation}
	if l.operation == "add" {
		operations = append(operations, "drain")
	}
	ctx, cancel := context.WithTimeout(ctx, duration+time.Minute)
	defer cancel()
	rates := map[string]float64{}
	for _, l.operation = range operations {
		if rates[l.operation], err = d.run(ctx, l, duration); err != nil {
			d.close()
			delete(c.host.drivers, c.library)
			return nil, err
		}
	}
	return rates, nil
}
