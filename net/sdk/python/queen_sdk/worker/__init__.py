"""The worker, whose handlers' effects commit exactly once with the ack.

`effects`, `outcomes`, `ledger` and `plan` make the decisions, without I/O or clocks. `runner`
calls the handler, `partition` commits its steps, and `worker` polls and owns the lifecycle.
"""
