//go:build engines

package engines

import (
	"context"
	"os"
	"testing"
)

// TestDocker runs the image alone, and with the Compose commands of docs/install.md.
func TestDocker(t *testing.T) {
	if !sandboxed(t, "curl", "docker", "docker-compose", "dockerd", "iptables") {
		return
	}
	t.Cleanup(func() {
		if t.Failed() {
			state, _ := try(context.Background(), "tail /var/log/dockerd.log; docker ps --all; docker compose -f deploy/compose.yaml logs --tail 20")
			t.Log(state)
		}
	})
	sh(t, "testdata/docker.sh $"+artifactsVariable)

	sh(t, "! docker run --rm --read-only coxswain")
	sh(t, "docker run --detach --name single --read-only --env COXSWAIN_ALLOW_ANONYMOUS=true coxswain")
	await(t, "docker inspect --format {{.State.Health.Status}} single", "healthy")
	sh(t, "docker stop single")
	await(t, "docker inspect --format {{.State.ExitCode}} single", "0")

	// The containers cannot raise the file limit above this process's.
	write(t, "limits.yaml", `services: {server-1: &s {ulimits: {nofile: 4096}}, server-2: *s, server-3: *s, certificates: *s}`)
	t.Setenv("COMPOSE_FILE", "compose.yaml:"+os.Getenv("HOME")+"/limits.yaml")
	sh(t, documented(t, "install.md", "docker compose up"))
	t.Setenv("COXSWAIN_ALLOW_ANONYMOUS", "true") // as the commands above export it
	sh(t, "cd deploy\n"+documented(t, "install.md", "docker compose restart"))
	sh(t, "cd deploy; docker compose down; docker compose up --detach --wait")
	for _, n := range []string{"1", "2", "3"} {
		await(t, "cox --servers 127.0.0.1:7"+n+"81 get /app", "hello")
		await(t, "curl --silent --fail 127.0.0.1:7"+n+"84/v1/nodes/app", "hello")
		await(t, "curl --silent --fail 127.0.0.1:7"+n+"83/readyz | head -n 1", "ready")
		await(t, "exec 3<>/dev/tcp/127.0.0.1/218"+n+"; printf ruok >&3; cat <&3", "imok")
	}
	sh(t, "cd deploy; docker compose down --volumes")
}
