// Command load holds the clients that work during an upgrade. It is a program of its own so that it
// can be built with the latest release's packages, which work with the servers of every release.
//
//	load SERVER...
//
// It reads one command per line, and responds to each with a JSON string. If a command fails, it
// logs the error and exits with status 1.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/internal/test/process"
)

type load struct {
	servers []string

	users      []*user
	userWrites *workload.Writers
	recipes    *sharedRecipes
	pace       atomic.Int64 // nanoseconds between a user's writes, turns or jobs

	owner   *client.Client // of the nodes that fill has created
	writers *process.Writers
}

func main() {
	l := &load{servers: os.Args[1:]}
	l.pace.Store(int64(5 * time.Millisecond)) // an unpaced load would starve the servers that restart
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		result, err := l.execute(context.Background(), command, argument)
		if err == nil {
			err = json.NewEncoder(os.Stdout).Encode(result)
		}
		if err != nil {
			log.Fatalf("%s: %v", command, err)
		}
	}
}

func (l *load) execute(ctx context.Context, command, argument string) (string, error) {
	n, _ := strconv.Atoi(argument) // most commands take no number
	switch command {
	case "pace":
		l.pace.Store(int64(time.Duration(n) * time.Millisecond))
		return "", nil
	case "connect-users":
		return l.connectUsers(ctx, n)
	case "start-users":
		return l.startUsers(ctx)
	case "stop-users":
		return l.stopUsers(ctx)
	case "close-users":
		return l.closeUsers(ctx)
	case "start-recipes":
		l.startRecipes(ctx, argument)
		return "", nil
	case "await-recipes":
		return l.recipes.awaitProgress(ctx)
	case "stop-recipes":
		return l.recipes.stop(ctx)
	case "fill":
		return "", l.fill(ctx)
	case "grow-log":
		return "", l.growLog(ctx, n)
	case "nodes":
		return l.nodes(ctx, "/data")
	case "start-writers":
		return "", l.startWriters(ctx)
	case "await-writes":
		return "", l.awaitWrites(ctx, int64(n))
	case "stop-writers":
		return l.stopWriters(ctx)
	}
	return "", fmt.Errorf("unknown command %q", command)
}
