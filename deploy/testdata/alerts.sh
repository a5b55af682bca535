#!/usr/bin/env bash
# Runs Prometheus with the shipped files against the cluster of docs/secured-cluster.md, and checks
# that exactly the expected queue alerts fire. Only the targets are changed, so the rules take their
# real minutes. Run it from the repository's root, in a network namespace of its own.
set -euo pipefail
root=$PWD dir=$(mktemp -d)
export PATH=$root/bin:$PATH
hash prometheus promtool
trap 'kill $(jobs -p) || true; wait; rm -rf "$dir"' EXIT
cd "$dir"
ip link set lo up

# blocks prints the shell code blocks of a section of the manual, from one heading to another.
blocks() { sed -n "/^## $2/,/^## $3/p" "$root/docs/$1" | awk '/^```/ { inside = /^```sh/; next } inside'; }
eval "$(blocks secured-cluster.md 1 5)"
eval "$(blocks metrics.md Queues Standbys | sed 's/^cox /admin /')"
login=(--user root --password-file root.password)
work() { cox "${login[@]}" queue work "$@" >/dev/null 2>&1 & }

# Each of these queues has one cause for an alert.
admin queue put failed job
admin queue take failed --max-attempts 1 -- false || true
admin queue put moved job
admin queue take moved --max-attempts 1 --failed-queue dead -- false || true
admin queue put failing job
for _ in {1..10}; do admin queue take failing --retry-after 1ms -- false || true; done
work failing --retry-after 1h -- false
admin queue put untaken job
admin queue schedule overdue tick '* * * * * *'

# These queues are healthy.
admin queue put delayed job --delay 1h
admin queue put paused job
admin queue schedule paused tick '* * * * * *'
admin queue pause paused
admin queue put busy first
admin queue put busy second
work busy --stop-timeout 1s -- sleep 3600
admin queue schedule steady tick '*/5 * * * * *'
work steady -- true
admin queue put postponed job
for _ in {1..11}; do admin queue take postponed --postpone-status 1 --retry-after 1ms -- false || true; done
work postponed --postpone-status 1 --retry-after 1h -- false

# The user partial sees one queue more than a scrape covers, and the user stranger does not exist.
admin role set partial r /app
admin user add partial partial --no-password
for i in {0..1000}; do echo "queue put /app/q$i job --delay 1h"; done | admin >/dev/null

declare -A port=([prometheus]=9090 [partial]=9091 [stranger]=9092)
declare -A want=([partial]=CoxswainQueueScrapeIncomplete [stranger]=CoxswainQueueScrapeDown [prometheus]='CoxswainJobKeepsFailing /queues/failing
CoxswainJobsFailed /queues/dead
CoxswainJobsFailed /queues/failed
CoxswainJobsNotTaken /queues/untaken
CoxswainScheduleOverdue /queues/overdue')
for user in "${!port[@]}"; do
	coxswain tls client certs "$user" >/dev/null
	mkdir -p "$user/certs"
	cp certs/ca.pem "$user/certs"
	for type in pem key; do cp "certs/client-$user.$type" "$user/certs/client-prometheus.$type"; done
	cp "$root/deploy/alerts.yml" "$user"
	# Admin ports on loopback use no TLS, as the file's comment says.
	sed -E -e 's/coxswain-(.)\.coxswain:71/127.0.0.1:7\1/g' \
		-e '/job_name: coxswain$/,/static_configs/{/job_name|static_configs/!d}' "$root/deploy/prometheus.yml" >"$user/prometheus.yml"
	prometheus --config.file "$user/prometheus.yml" --storage.tsdb.path "$user/data" --web.listen-address "127.0.0.1:${port[$user]}" 2>"$user.log" &
done

# alerts prints the name and queue of the alerts in a user's Prometheus whose state matches a pattern.
alerts() {
	promtool query instant "http://127.0.0.1:${port[$1]}" \
		"count by (alertname, queue) (ALERTS{alertname=~'Coxswain(Job|Queue|Schedule).*', alertstate=~'$2'})" |
		sed -E '/^$/d; s/ =>.*//; s/[a-z]+=|[{}",]//g' | LC_ALL=C sort
}
deadline=$((SECONDS + 720))
for user in prometheus partial stranger; do
	# No other alert may even be pending.
	until sleep 5 && [[ $(alerts "$user" firing) = "${want[$user]}" && $(alerts "$user" '.*') = "${want[$user]}" ]]; do
		((SECONDS < deadline)) || {
			printf 'FAIL: as %s, want:\n%s\nfiring:\n%s\npending:\n%s\n' "$user" "${want[$user]}" "$(alerts "$user" firing)" "$(alerts "$user" pending)"
			exit 1
		}
	done
	printf 'as %s, firing:\n%s\n' "$user" "${want[$user]}"
done
echo "ok: each queue alert fires for its cause, and none for a healthy queue"
