#!/usr/bin/env bash
# Runs the commands of the client contract with cox. See ../program_test.go.

run() {
	local verb=$1 name=$2 arg=$3 session=(--session "${TTL}s") keep=(-- sh -c 'echo holding; exec sleep 1000')
	case $verb in
	create) cox create "$name" "$arg" ;;
	lock) cox lock "${session[@]}" "$name" "${keep[@]}" ;;
	semaphore) cox semaphore -n 1 "${session[@]}" "$name" "${keep[@]}" ;;
	campaign) cox elect "${session[@]}" "$name" me "${keep[@]}" ;;
	enqueue) cox queue put "$name" "$arg" ;;
	consume)
		# shellcheck disable=SC2016 # the handler expands them
		cox queue work "${session[@]}" "$name" -- sh -c \
			'job="$(cat) $COXSWAIN_ATTEMPT"; echo "job $job"; [ "$job" != "slow 1" ] || exec sleep 1000'
		;;
	consume-together) cox queue work "${session[@]}" --concurrency 12 --max-attempts 1 "$name" -- sleep 1 ;;
	try-enqueue) cox queue put "$name" job --key "$arg" ;;
	report)
		# shellcheck disable=SC2016 # the handler expands them
		cox queue work "${session[@]}" --result "$name" -- sh -c \
			'job=$(cat); "$COX" queue progress half; echo "reported $job" >&2; [ "$job" != slow ] || exec sleep 1000; printf done'
		;;
	consume-timed) cox queue work "${session[@]}" --job-timeout 100ms --max-attempts 1 "$name" -- sleep 1000 ;;
	job) cox queue job "$name" "$arg" ;;
	await) cox queue job "$name" "$arg" --wait ;;
	abort) cox queue abort "$name" "$arg" ;;
	allow) cox limiter "$name" --rate 4/h --burst 2 --try ;;
	set-limit) cox limiter "$name" --rate 1/s --burst 1 --set ;;
	set-config) cox config set "$name" "$arg" ;;
	set-schema) cox config set "$name" '{"rate":1}' --schema /dev/stdin <<<"$arg" ;;
	schema) cox config schema "$name" ;;
	history) cox config history "$name" ;;
	rollback) cox config rollback "$name" "$arg" ;;
	register) cox service register "${session[@]}" "$name" a "$arg" -- sh -c 'echo registered; exec sleep 1000' ;;
	watch-instances) cox service watch "$name" ;;
	watch-config) cox config watch "$name" ;;
	*) echo "unknown command $verb" && kill $$ ;;
	esac
}

options=(--waitforconnection --timeout 1m ${NAMESPACE:+--namespace "$NAMESPACE"})
# Each command replaces its subshell, so that it receives the signals.
cox() { exec "$COX" "${options[@]}" "$@"; }

report() {
	local event=$1 call
	shift
	run "$@" </dev/null &
	call=$!
	trap 'kill $call; wait $call' INT
	trap 'kill $call; wait $call; exit' TERM
	[ "$event" = ended ] || echo started
	if wait $call; then echo "$event ok"; else echo "$event error: status $?"; fi
}

trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
while read -ra words; do
	if [ "${words[0]}" = '&' ]; then
		report ended "${words[@]:1}" &
	else
		report returned "${words[@]}"
	fi
done
