# Prometheus alert rules for the jobs coxswain and coxswain-queues, which prometheus.yml defines.
groups:
  - name: coxswain
    rules:
      - alert: CoxswainCritical
        expr: coxswain_problem{code=~"disk-stalled|no-quorum|disk-full|memory-full|writes-refused|migration-paused|migration-split|migration-lost-writes|import-pending|commits-stalled|audit-log-failing"} > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.code }}"
          description: Requests of clients fail. cox status shows the reason and what to do.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswaincritical

      - alert: CoxswainProblem
        expr: coxswain_problem{code!~"disk-stalled|no-quorum|disk-full|memory-full|writes-refused|migration-paused|migration-split|migration-lost-writes|import-pending|commits-stalled|audit-log-failing"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.code }}"
          description: Clients are served, but something needs attention. cox status shows the reason and what to do.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainproblem

      # If the job scrapes several clusters, repeat this rule with a selector for each.
      - alert: CoxswainOutage
        expr: absent(up{job="coxswain"} == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No coxswain server responds
          description: All servers are down, unscheduled or unreachable from Prometheus. Check their machines or pods, and their logs.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainoutage

      # CoxswainProblem warns of a stalled mirror much earlier.
      - alert: CoxswainStandbyOutdated
        expr: coxswain_mirror_lag_seconds > 900 and coxswain_is_leader == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}: a standby lags by {{ $value | humanizeDuration }}"
          description: A failover would lose the writes within the lag. cox mirror status shows the subtree and the reason.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainstandbyoutdated

      - alert: CoxswainDown
        expr: up{job="coxswain"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The cluster goes on as long as a majority of its servers runs. Start this one again; its last log line says why it ended.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswaindown

      - alert: CoxswainNotReady
        expr: coxswain_ready == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not serve clients"
          description: Its /readyz says why.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainnotready

      - alert: CoxswainRefusesClients
        expr: increase(coxswain_refused_total[10m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses clients at its limit of {{ $labels.limit }}"
          description: Find the program that takes so much, or raise the limit.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainrefusesclients

      - alert: CoxswainPanic
        expr: increase(coxswain_connection_panics_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has closed a connection because of a bug"
          description: Please report it, with the lines of the server's log.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainpanic

      - alert: CoxswainDNSStale
        expr: coxswain_dns_current == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} may serve outdated DNS records"
          description: The server cannot follow the cluster, and responds from its last copy of the services.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswaindnsstale

      # Every server reports the same queues, so the remaining rules merge their samples.
      - alert: CoxswainQueueScrapeDown
        expr: max without (instance, pod) (up{job="coxswain-queues"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No server reports the queue metrics
          description: The other queue alerts cannot fire. Prometheus's list of targets shows the error.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainqueuescrapedown

      - alert: CoxswainQueueScrapeIncomplete
        expr: min without (instance, pod) (coxswain_queues_incomplete) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Some queue metrics are missing
          description: A queue is unreadable, or there are too many queues or jobs, so some queue alerts cannot fire.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainqueuescrapeincomplete

      - alert: CoxswainJobsFailed
        expr: max without (instance, pod) (coxswain_queue_failed_items) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.queue }} has {{ $value }} failed jobs"
          description: Read their errors, and requeue or discard them.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainjobsfailed

      - alert: CoxswainJobKeepsFailing
        expr: max without (instance, pod) (coxswain_queue_attempts_max unless coxswain_queue_paused == 1) >= 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A job in {{ $labels.queue }} has failed {{ $value }} times"
          description: It is still being retried. Read its errors, and fix the cause or cancel it.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainjobkeepsfailing

      # The last condition excludes a queue that collects other queues' failed jobs.
      - alert: CoxswainJobsNotTaken
        expr: |
          max without (instance, pod) (
            coxswain_queue_oldest_age_seconds unless coxswain_queue_paused == 1
            unless ignoring (state) coxswain_queue_items{state="claimed"} > 0
            unless coxswain_queue_failed_items > ignoring (state) coxswain_queue_items{state="failed"}
          ) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "No worker takes the jobs in {{ $labels.queue }}"
          description: Jobs are ready, but none is running. Start a worker, or pause the queue.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainjobsnottaken

      - alert: CoxswainScheduleOverdue
        expr: |
          max without (instance, pod) (
            coxswain_queue_schedule_overdue_seconds unless ignoring (schedule) coxswain_queue_paused == 1
          ) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The schedule {{ $labels.schedule }} of {{ $labels.queue }} is overdue"
          description: No worker is taking jobs from the queue, or the cluster rejects the job.
          runbook_url: https://github.com/coxswain-io/coxswain/blob/main/docs/alerts.md#coxswainscheduleoverdue
