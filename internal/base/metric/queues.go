package metric

// The HTTP port writes these at /v1/queues. They are not among the [Descriptions] of /metrics.
var (
	QueueLength                 = queueGauge("coxswain_queue_length", "Items in each queue, including claimed and delayed ones, but not failed ones")
	QueueItems                  = queueGauge("coxswain_queue_items", "Items by queue and state: ready, claimed, delayed, failed or blocked")
	QueueOldestAgeSeconds       = queueGauge("coxswain_queue_oldest_age_seconds", "Time since each queue's oldest ready item was added or retried; 0 if none is ready")
	QueueConsumers              = queueGauge("coxswain_queue_consumers", "Consumers that are waiting for an item, by queue")
	QueueFailedItems            = queueGauge("coxswain_queue_failed_items", "Items that have failed, in this queue or in the one that moved them here")
	QueueAttemptsMax            = queueGauge("coxswain_queue_attempts_max", "Most unsuccessful attempts of any item that has not been given up, by queue")
	QueuePaused                 = queueGauge("coxswain_queue_paused", "1 if the queue is paused")
	QueueScheduleOverdueSeconds = queueGauge("coxswain_queue_schedule_overdue_seconds", "Time since the next run was due, by queue and schedule; 0 if it is not due yet")
	QueuesIncomplete            = queueGauge("coxswain_queues_incomplete", "1 if queues or some of their samples are missing")
)

var queueDescriptions []Description

// QueueDescriptions returns the metrics of /v1/queues.
func QueueDescriptions() []Description { return queueDescriptions }

func queueGauge(name, help string) Description {
	d := Description{Name: name, Type: "gauge", Help: help, Group: "queues"}
	queueDescriptions = append(queueDescriptions, d)
	return d
}
