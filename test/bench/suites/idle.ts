/** Measures the memory and CPU use of idle nodes, empty and with many stored objects. Requires Linux (/proc). */
import { readFile } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { configFileOf } from '../../../src/app/local-cluster/node-process.ts'
import { Client } from '../../../src/app/sdk/index.ts'
import { startSystemNode } from '../../../src/app/server/system-node.ts'
import { present } from '../../../src/base/assert.ts'
import { isRetriable } from '../../../src/protocol/core/api/error-code.ts'
import { anonymous } from '../../../src/protocol/core/api/request-context.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { readProperties } from '../../../src/config/properties.ts'
import { pollIntervalMsMin } from '../../../src/protocol/http/core/poll-interval.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { cpuSeconds, residentMiB } from '../proc.ts'
import { type Row, type Suite } from '../row.ts'
import { aclSettings, addShareGroup, addTransactionalId, numberedAcl } from '../stored-objects.ts'

const topic = 'jobs'
const laneCount = 2000
const sampleCount = 500
const aclsPerRequest = 1000

/** `percent` scales the numbers of stored objects. */
export function idle(percent: number): Suite {
  return async ({ isQuick }) => [...(await empty(isQuick)), ...(await stored(percent, isQuick))]
}

async function empty(isQuick: boolean): Promise<readonly Row[]> {
  await using running = await startTemporaryCluster()
  const pids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  const cpu = await idleCpuPercent(pids, isQuick)
  const resident = Math.max(...pids.map(residentMiB))
  return [
    { name: 'idle: resident memory, largest node', value: resident, unit: 'MiB', atMost: 130 },
    { name: 'idle: CPU, all three nodes', value: cpu, unit: '%', atMost: 2 },
  ]
}

async function stored(percent: number, isQuick: boolean): Promise<readonly Row[]> {
  const scaled = (count: number): number => Math.ceil((count * percent) / 100)
  const [idCount, groupCount, aclCount] = [scaled(1_000_000), scaled(1000), scaled(10_000)]
  const set = Object.entries(aclSettings).map(([name, value]) => `${name}=${value}`)
  await using running = await startTemporaryCluster({ nodeCount: 1, set })
  const { cluster, bootstrap, status } = running
  {
    await using client = new Client({ bootstrap })
    await client.admin.createTopic(topic, { partitions: 1 })
    await addTransactionalId(client, 'id-0') // creates the internal topic
    const acls = Array.from({ length: aclCount }, (_, index) => numberedAcl(index))
    while (acls.length > 0) await client.admin.acls.add(acls.splice(0, aclsPerRequest))
  }
  await cluster.stop(1)
  await addTransactionalIds(present(status.nodes[0], 'the node').dir, idCount)
  await cluster.start(1)
  await using client = new Client({ bootstrap })
  // The sample reaches every shard, and a shard responds only once it has loaded its IDs.
  for (let index = Math.max(0, idCount - sampleCount); index < idCount; index++)
    await client.admin.transactions.describe(`id-${index}`, { timeoutMs: 600_000 })
  const { id } = await client.admin.describeTopic(topic)
  for (let index = 0; index < groupCount; index++)
    await addShareGroup(client, `share-${index}`, { name: topic, id })
  const pid = present((await cluster.status()).nodes[0]?.pid ?? undefined, 'the process')
  const cpu = await idleCpuPercent([pid], isQuick)
  const resident = residentMiB(pid)

  const workerCount = Math.ceil(groupCount / 10)
  const stop = new AbortController()
  const workers = Array.from({ length: workerCount }, async (_, index) =>
    client.queue(topic, { group: `share-${index}` }).run(() => undefined, { signal: stop.signal }),
  )
  const cpuWithWorkers = await idleCpuPercent([pid], isQuick)
  stop.abort()
  await Promise.all(workers)
  const objects = `${idCount} transactional IDs, ${groupCount} share groups and ${aclCount} ACLs`
  return [
    { name: `idle: CPU, one node with ${objects}`, value: cpu, unit: '%', atMost: 3 },
    { name: 'idle: resident memory of that node', value: resident, unit: 'MiB' },
    {
      name: `idle: CPU of that node with ${workerCount} waiting queue workers`,
      value: cpuWithWorkers,
      unit: '%',
    },
  ]
}

/** The CPU use of the processes as a percentage of one core, after a minute of rest. */
async function idleCpuPercent(pids: readonly number[], isQuick: boolean): Promise<number> {
  // Whole poll intervals, so that the status poll is neither missed nor overweighted.
  const watchMs = isQuick ? 5000 : 2 * pollIntervalMsMin
  await pause(isQuick ? 10_000 : 60_000)
  const before = cpuSeconds(pids)
  await pause(watchMs)
  return ((cpuSeconds(pids) - before) / (watchMs / 1000)) * 100
}

/** Runs a stopped node in this process and calls its request handler directly, which saves the cost of the network. */
async function addTransactionalIds(nodeDir: string, count: number): Promise<void> {
  const where = configFileOf(nodeDir)
  const values = { ...readProperties(await readFile(where, 'utf8')), 'log.level': 'error' }
  const parsed = parseSettings([{ source: 'file', where, values }])
  if (!parsed.ok) throw new Error(parsed.message)
  const onFailure = (cause: unknown): never => {
    throw cause
  }
  const { node } = await startSystemNode(parsed.settings, { onFailure })
  try {
    await node.ready()
    const broker = present(node.internals().broker(), 'the broker')
    const caller = { principal: anonymous, listener: '', clientId: 'bench', peer: '127.0.0.1:0' }
    let next = 1
    const addAll = async (): Promise<void> => {
      while (next < count) {
        const request = { transactionalId: `id-${next++}`, transactionTimeoutMs: 60_000 }
        for (;;) {
          const context = { ...caller, deadlineAtMs: performance.now() + 60_000 }
          const outcome = await broker.handle('init-producer-id', request, context)
          if (outcome.ok) break
          if (!isRetriable(outcome.code)) throw new Error(outcome.message)
          await pause(100)
        }
      }
    }
    await Promise.all(Array.from({ length: laneCount }, addAll))
  } finally {
    await node.close()
  }
}
