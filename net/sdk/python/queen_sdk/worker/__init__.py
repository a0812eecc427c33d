"""The worker, whose handlers' effects commit exactly once with the ack.

`effects`, `outcomes`, `failures`, `ledger`, `plan` and `read_ahead` make the decisions, without I/O
or clocks. `poller` leases batches, `runner` calls the handler, `partition` commits its steps, and
`worker` owns the lifecycle. `reader` and `committer` merge the requests of all partitions.
"""
