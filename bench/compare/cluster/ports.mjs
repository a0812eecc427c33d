// A node listens on its `client` and `peer` ports. With a delay, others reach it through the proxy.
import { freePorts } from '../support/processes.mjs'

// Child processes inherit the ports.
process.env.BENCH_CLUSTER_PORTS ??= JSON.stringify(await freePorts(12))
const ports = JSON.parse(process.env.BENCH_CLUSTER_PORTS)
const first = { client: 0, peer: 3 }

export const nodes = [0, 1, 2]
export const reach = ({ delayMs }, kind, index) => ports[first[kind] + index + (delayMs ? 6 : 0)]
export const listen = {
  client: (index) => reach({}, 'client', index),
  peer: (index) => reach({}, 'peer', index),
}
