"""What one SDK offers and another lacks, and why. parity_test.py rejects any other difference.

A feature is `area.name`, as harness/surfaces.py reads it from an SDK. In the lists below, a word
that ends with a dot sets the area of the words after it, and `*` is every name of that area.
"""

import fnmatch

# The same feature under another name: {name in this SDK: the common name or names}.
SPELLINGS = {
    "go": {
        "client.delete": "kv.delete",
        "client.get": "client.kv kv. get check",
        "client.get_many": "kv.get_many",
        "client.incr": "kv.incr",
        "client.lock": "client. lock semaphore",
        "client.new_tx": "client.transaction",
        "client.put": "kv. put put_if_absent once",
        "client.scan": "kv. get_prefix list_all",
        "client.try_lock": "lock.acquire",
        "client_option.httpheader": "client_option. headers host_header",
        "client_option.request_attempts": "client_option.retry_attempts",
        "client.ack_through": "client.ack",
        "transaction.ack_through": "transaction.ack",
        "client_option.request_backoff": "client_option.retry_delay_millis",
        "client_option.request_timeout": "client_option.timeout_millis",
        "client_option.throttled_attempts": "client_option.retry_429",
        "client_option.token": "client_option.bearer_token",
        "client_option.token_file": "client_option.bearer_token_file",
        "client_option.token_func": "client_option.bearer_token",
        "health.oldest_handler": "health.oldest_handler_millis",
        "lock.done": "lock. signal on_lost",
        "new.client": "client_option.urls",
        "new.queue": "client.queue queue.config",
        "new.stateful_worker": "worker_option.state",
        "new.worker": "client.worker worker_option.group step. outside signal",
        "new.workflow": "client.workflow",
        "pop_option.batch": "queue.batch",
        "pop_option.from_new": "queue.subscription_mode",
        "pop_option.from_oldest": "queue.subscription_mode",
        "pop_option.from_time": "queue.subscription_from",
        "pop_option.group": "queue.group",
        "pop_option.lease": "queue_option.lease_time",
        "pop_option.partition": "queue.partition",
        "pop_option.partitions": "queue.partitions",
        "pop_option.wait": "queue. wait timeout_millis",
        "pop_option.where": "queue.where",
        "queue.cancel_all_jobs": "queue.cancel_jobs",
        "queue.cancel_partition_jobs": "queue.cancel_jobs",
        "queue.retry_all_jobs": "queue.retry_jobs",
        "queue.retry_group_jobs": "queue.retry_jobs",
        "queue.cancel_job": "job.cancel",
        "queue.cancel_timer": "timer.cancel",
        "queue.clear_flow": "admin.clear_flow_policy",
        "queue.configure": "queue.create",
        "queue.ensure_flow": "admin.ensure_flow_policy",
        "queue.flow": "admin.get_flow_policy",
        "queue.job": "queue.job job.status",
        "queue.push_batch": "queue.push",
        "queue.replay_job": "job.replay",
        "queue.retry_job": "job.retry",
        "queue.schedule": "client.timer timer. schedule ensure key payload partition headers txn",
        "queue.set_flow": "admin.set_flow_policy",
        "queue.stage": "step.push transaction.queue",
        "queue.stage_cancel_timer": "step.cancel",
        "queue.stage_delayed": "step.push",
        "queue.stage_timer": "step.schedule transaction.timer timer. delay delay_ms every cron",
        "queue.timer": "timer.peek",
        "queue_option.dedup_window": "queue_option.dedup_window_seconds",
        "step.delete": "step_kv.delete",
        "step.delete_state": "step.state",
        "step.get": "step.kv step_kv.get",
        "step.incr": "step_kv.incr",
        "step.put": "step_kv.put",
        "transaction.check": "transaction.kv",
        "transaction.delete": "transaction.kv",
        "transaction.incr": "transaction.kv",
        "transaction.put": "transaction.kv",
        "worker.run": "worker. run stop",
        "worker_option.from_new": "worker_option.from",
        "worker_option.from_oldest": "worker_option.from",
        "worker_option.from_time": "worker_option.from",
        "worker_option.on_dead_letter_with_state": "worker_option.on_dead_letter",
        "worker_option.retry_forever": "worker_option.retry",
        "workflow.stage_cancel": "workflow.cancel",
        "workflow.stage_signal": "workflow.signal",
        "workflow.stage_start": "workflow.start",
    },
    "typescript": {
        "client_option.url": "client_option.urls",
    },
    "python": {
        "admin.clear_flow": "admin.clear_flow_policy",
        "admin.ensure_flow": "admin.ensure_flow_policy",
        "admin.get_flow": "admin.get_flow_policy",
        "admin.set_flow": "admin.set_flow_policy",
        "admin.watch_kv": "admin.watch_keys",
        "client_option.ssl_context": "client_option.tls",
        "queue.renew_every_millis": "queue.renew_lease",
        "queue.signal": "queue.consume",
        "queue.timeout": "queue.consume",
        "step.cancelled": "step.signal",
    },
    "cpp": {
        "client.acquire": "client. lock locks semaphore locks. acquire renew",
        "client.cancel": "timer.cancel",
        "client.cancel_jobs": "queue.cancel_jobs",
        "client.clear_flow": "admin.clear_flow_policy",
        "client.commit": "client.transaction transaction.commit",
        "client.configure": "client.queue queue. config create",
        "client.dead_letters": "queue.dlq",
        "client.delete_queue": "queue.delete",
        "client.describe": "admin.get_queue",
        "client.ensure": "timer.ensure",
        "client.explain": "queue.explain",
        "client.get": "client.kv kv.get",
        "client.ensure_flow": "admin.ensure_flow_policy",
        "client.get_flow": "admin.get_flow_policy",
        "client.get_many": "kv.get_many",
        "client.get_prefix": "kv. get_prefix list_all",
        "client.incr": "kv.incr",
        "client.job": "queue.job",
        "client.jobs": "queue.jobs",
        "client.pop": "queue.pop",
        "client.push": "queue.push",
        "client.push_one": "queue.push",
        "client.put": "kv. put put_if_absent once",
        "client.release": "locks.release",
        "client.remove": "kv.delete",
        "client.replay": "admin.replay_dead_letter",
        "client.retry_group_jobs": "queue.retry_jobs",
        "client.retry_jobs": "queue.retry_jobs",
        "client.schedule": "client.timer timer.schedule",
        "client.set_flow": "admin.set_flow_policy",
        "client_option.attempt_timeout": "client_option.timeout_millis",
        "client_option.ca_file": "client_option.tls",
        "client_option.insecure": "client_option.tls",
        "client_option.timeout": "client_option. retry_attempts retry_429",
        "client_option.token": "client_option.bearer_token",
        "client_option.token_file": "client_option.bearer_token_file",
        "event.connection": "event. connection queue_full",
        "health.oldest_handler": "health.oldest_handler_millis",
        "pop_option.from": "queue. subscription_mode subscription_from",
        "pop_option.wait": "queue. wait timeout_millis",
        **{
            f"pop_option.{name}": f"queue.{name}"
            for name in ("batch", "group", "partition", "partitions", "where")
        },
        "queue_option.dedup_window": "queue_option.dedup_window_seconds",
        "queue_option.idle_partition_time": "queue_option.idle_partition_seconds",
        "step.get": "step.kv step_kv.get",
        "step.incr": "step_kv.incr",
        "step.put": "step_kv.put",
        "step.remove": "step_kv.delete",
        "step.set_state": "step.state",
        "step.stop_token": "step.signal",
        "step.why_aborted": "step.signal",
        "timer.data": "timer.payload",
        "timer.delay": "timer. delay delay_ms",
        "timer.time_zone": "timer.cron",
        "timer.transaction_id": "timer.txn",
        **{f"transaction.{name}": "transaction.kv" for name in ("check", "incr", "put", "remove")},
        **{f"transaction.{name}": "transaction.timer" for name in ("cancel", "ensure", "schedule")},
        "transaction.push": "transaction.queue",
        "worker.run": "worker.run client.worker",
        "worker_option.backoff_max": "worker_option.backoff",
        "worker_option.handle_signals": "client_option.handle_signals",
    },
}

# Features of one SDK only: {reason: features}.
ONLY_IN = {
    "go": {
        "It stands in for the routes and options that have no typed form in Go.": """
            client.do queue_option.queue_setting""",
        "A Go module cannot import OpenTelemetry only if it is installed.": """
            client_option.tracing""",
        "The other SDKs' definitions are plain data.": """
            queue. decode encode name""",
    },
    "typescript": {
        "JavaScript's numbers lose digits; the other languages keep integers exact.": """
            client_option.bigints""",
        "Python's log records always carry fields, and C++ passes text to a callback.": """
            client_option.structured_logs""",
        "An operation takes chained callbacks, and is a promise itself.": """
            queue. then catch finally""",
    },
    "python": {
        "JavaScript has no decimal type, and C++ passes payloads as text.": """
            client_option.decimals""",
        "Only Python has changed the order of its tasks between versions.": """
            workflow_option.previous_python""",
        "`run` blocks; a promise or a std::jthread does the same in the other languages.": """
            worker.start""",
        "They serve the client itself and the test broker; applications use `health`.": """
            worker. after_fork begin_close finish_close options status
            lock. after_fork begin_close finish_close""",
    },
    "cpp": {
        "It stands in for the routes and options that have no typed form in C++.": """
            client.call queue_option.other""",
        "The other SDKs set a pop's lease on the queue or the worker.": """
            pop_option.lease""",
        "`queenctl work` needs them to commit the steps that an HTTP endpoint returns.": """
            step.include
            transaction. ack_count append body define definitions empty is_once kv_count kv_json
                push_count push_json size_bytes timer_count timer_json
            worker_option. before_pop commit_timeout dead_letter_oversized rerun_on_conflict""",
    },
}

# Features that other SDKs have: {reason: features}.
LACKING_IN = {
    "go": {
        "It exists so that programs for this API keep running, and there are none in Go. "
        "The worker is the consumer; `Pop` and `Ack` make a loop of one's own.": """
            queue. consume auto_ack autopilot commit_on_delivery concurrency conflation each
                idle_millis limit namespace pop_result renew_lease task""",
        "A push returns only when it is durable, and concurrent pushes share requests.": """
            queue. buffer flush_buffer buffer_option.*
            client. flush_all_buffers get_buffer_stats""",
        "A call returns its result or an error.": """
            queue. on_duplicate on_error on_success""",
        "Goroutines are not deterministic, so Go only starts, steers and awaits runs.": """
            workflow. check worker workflow_*.*""",
        "Go starts, signals, cancels and awaits runs. `queenctl` and HTTP do the rest.": """
            workflow. request resume resume_all retry retry_all schedule terminate unschedule""",
        "A `Lock` is one tenure, which renews itself and is passed to `Guard`.": """
            client.locks locks.* lock. expires_at guard name owner valid_until""",
        "The application turns signals into the context of `Run`.": """
            client_option.handle_signals
            client. disable_graceful_shutdown enable_graceful_shutdown""",
        "`Client.Do` reaches this route.": """
            admin.* client. admin delete_consumer_group update_consumer_group_timestamp
            queue. dlq explain fetch timer.list""",
        "`QueueSetting` sets it by its name in the HTTP API.": """
            queue_option.*""",
        "Failover is always on, and a client follows the leader.": """
            client_option. enable_failover health_retry_after_millis load_balancing_strategy""",
        "Each handler has a goroutine, so there is no event loop to block.": """
            event.blocked""",
    },
    "typescript": {},
    "python": {},
    "cpp": {
        "It exists so that programs for this API keep running, and there are none in C++. "
        "The worker is the consumer; `pop` and `ack` make a loop of one's own.": """
            queue. consume auto_ack autopilot commit_on_delivery concurrency conflation each
                idle_millis limit namespace pop_result renew_lease task""",
        "A push returns only when it is durable, and concurrent pushes share requests.": """
            queue. buffer flush_buffer buffer_option.*
            client. flush_all_buffers get_buffer_stats""",
        "A call returns its result or throws.": """
            queue. on_duplicate on_error on_success""",
        "C++ has no workflow engine. It starts and signals runs by pushing their messages.": """
            client.workflow workflow.* workflow_*.*""",
        "A permit is a plain value that the application renews.": """
            lock.*""",
        "A client owns no workers, buffers or locks, and its destructor closes the sockets.": """
            client. close disable_graceful_shutdown enable_graceful_shutdown""",
        "`client::call` reaches this route, and returns its JSON text.": """
            admin.* client. admin delete_consumer_group update_consumer_group_timestamp
            kv.check locks. batch get queue.fetch timer. list peek""",
        "`queue_options::other` sets it by its name in the HTTP API.": """
            queue_option.*""",
        "Failover is always on, with fixed delays, and `headers` can set `Host`.": """
            client_option. enable_failover health_retry_after_millis host_header
                load_balancing_strategy retry_delay_millis""",
        "Each handler has a thread, so there is no event loop to block.": """
            event.blocked""",
    },
}

# What a driver cannot exercise although no public name shows it: {feature: {driver: reason}}.
RUNTIME_LIMITS = {
    "event.blocked": {"blocking": "Each handler has a thread, so there is no event loop to block."},
    "read during a commit": {
        "cpp": "A partition uses one connection, so a read waits for the partition's commit. "
        "That time does not count against the handler's timeout.",
    },
    "queenctl work": dict.fromkeys(
        ["typescript", "blocking", "asyncio", "go"], "The command is built on the C++ worker."
    ),
    "fork": {
        "go": "Go cannot fork without executing a new program.",
        "typescript": "Node cannot fork without executing a new program.",
        "cpp": "The child of a multithreaded C++ program may only execute a new program.",
    },
    "client in a forked child": {
        "go": "Go cannot fork without executing a new program.",
        "typescript": "Node cannot fork without executing a new program.",
        "cpp": "The child of a multithreaded C++ program may only execute a new program.",
        "asyncio": "An asyncio client belongs to one event loop, which a child cannot use.",
    },
}


def features(text):
    """Expands a list in the notation above."""
    names, area = [], ""
    for word in text.split():
        if word.endswith("."):
            area = word
        else:
            names.append(word if "." in word else area + word)
    return names


def find_reason(table, feature):
    for reason, text in table.items():
        if any(fnmatch.fnmatchcase(feature, pattern) for pattern in features(text)):
            return reason


def reason_for_lacking(driver, feature):
    sdk = "python" if driver in ("blocking", "asyncio") else driver
    return RUNTIME_LIMITS.get(feature, {}).get(driver) or find_reason(LACKING_IN[sdk], feature)
