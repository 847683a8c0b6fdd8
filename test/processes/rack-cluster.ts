/** A local cluster with one broker in each of three racks, for tests and benchmarks of fetch from follower. */
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { rackAwareSelector } from '../../src/config/settings/replication-settings.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from './temporary-cluster.ts'

/** Starts the cluster. Node N is in `rack-N`. */
export async function startRackCluster(
  settings: readonly string[] = [],
): Promise<TemporaryCluster> {
  const set = [`replica.selector.class=${rackAwareSelector}`, longFetchTimeout, ...settings]
  const running = await startTemporaryCluster({ set })
  try {
    await running.cluster.down()
    for (const { id, dir } of running.status.nodes)
      await appendFile(join(dir, 'node.properties'), `\nbroker.rack=rack-${id}\n`)
    return {
      ...running,
      status: await running.cluster.up({ isSplit: false, ports: 'auto', set: [] }),
    }
  } catch (cause) {
    await running[Symbol.asyncDispose]()
    throw cause
  }
}

/** The record bytes that a node has sent to consumers since it started. */
export async function consumedBytes({ status }: TemporaryCluster, id: number): Promise<number> {
  const http = status.nodes.find((node) => node.id === id)?.http ?? ''
  const metrics = await (await fetch(`http://${http}/metrics`)).text()
  return Number(/^kafka_server_brokertopicmetrics_bytesout_total\S* (\S+)$/m.exec(metrics)?.[1])
}
