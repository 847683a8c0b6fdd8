/**
 * Measures the overhead of `broker.processes`. It compares the CPU time per GB of a topic spread over 2, 4 and 8
 * brokers of one node with that of the same topic on one broker. It then measures how evenly the brokers share the
 * load, and how their total throughput scales.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill, runLoad } from '../cases/sluice-side.ts'
import { registerCleanup } from '../cleanup.ts'
import { type LoadResult } from '../load/spec.ts'
import { childrenOf, mainThreadSeconds } from '../proc.ts'
import { type Row, type Suite } from '../row.ts'
import { measureAlternating } from '../alternate.ts'

const brokerCountMax = 8
const partitionCount = 24
const recordBytes = 1024
const deletionMs = 500
/** Several brokers may use at most 1.1 times the CPU time of one. */
const goal = 0.91

export const processes: Suite = async ({ isQuick }) => {
  const set = [`broker.processes=${brokerCountMax}`, 'broker.processes.port.step=0']
  const running = await startTemporaryCluster({ nodeCount: 1, set })
  const stop = registerCleanup(async () => running[Symbol.asyncDispose]())
  const { bootstrap, status } = running
  await using client = new Client({ bootstrap })
  // Both lists are in the order in which the node started its brokers.
  const pids = status.nodes.flatMap(({ pid }) => (pid === null ? [] : [pid, ...childrenOf(pid)]))
  const { brokers } = await client.admin.describeCluster()
  const ids = brokers.map(({ id }) => id).toSorted((one, other) => one - other)
  let topicCount = 0
  const withTopic = async <T>(count: number, work: (topic: string) => Promise<T>): Promise<T> => {
    const topic = `spread-${(topicCount += 1)}`
    const assignments = Array.from({ length: partitionCount }, (_, partition) =>
      ids.slice(partition % count, (partition % count) + 1),
    )
    const config = { flush: 'interval', 'file.delete.delay.ms': '0' }
    await client.admin.createTopic(topic, { assignments, config })
    const result = await work(topic)
    // Deleting the topic lets the next run reuse its pages. The cost of new pages varies more than the brokers' own.
    await client.admin.deleteTopic(topic)
    await pause(deletionMs)
    return result
  }
  const produceTo = async (count: number): Promise<LoadResult> =>
    withTopic(count, async (topic) => {
      const work = { type: 'produce', recordBytes, call: 'send-many' } as const
      const timing = { warmUpSeconds: 0.5, seconds: isQuick ? 1.5 : 3 }
      return runLoad({ bootstrap, topic, work, ...timing, brokerPids: pids.slice(0, count) })
    })
  const costOn = async (count: number): Promise<number> => {
    const result = await produceTo(count)
    return (1000 * result.brokerCpuSeconds) / (megabytesPerSecond(result) * result.seconds)
  }
  // V8 fully optimizes a function after about 3,000 calls, so each process needs that many requests of 1 MiB. With less
  // warm-up, the baseline would be the only optimized broker, because it takes part in every run.
  const [warmUpRoundCount, warmUpCount] = isQuick ? [1, 200_000] : [5, 1_000_000]
  for (let round = 0; round < warmUpRoundCount; round++)
    await withTopic(brokerCountMax, async (topic) =>
      fill(client, topic, { recordBytes }, brokerCountMax * warmUpCount),
    )
  const rows: Row[] = []
  for (const count of [2, 4, brokerCountMax]) {
    const name = `produce 1 KiB to ${count} brokers of a node vs one`
    const sides = { ours: async () => costOn(count), theirs: async () => costOn(1) }
    const compared = { name, unit: 'CPU s/GB', goal, isLowerBetter: true }
    rows.push(await measureAlternating({ ...compared, ...sides }, isQuick ? 1 : 4))
  }
  const before = pids.map(mainThreadSeconds)
  await produceTo(brokerCountMax)
  const used = pids.map((pid, index) => mainThreadSeconds(pid) - (before[index] ?? 0))
  rows.push({
    name: `the busiest of ${brokerCountMax} main threads vs their mean`,
    value: (brokerCountMax * Math.max(...used)) / used.reduce((sum, each) => sum + each),
    unit: '×',
  })
  for (const count of [1, 2, 4, brokerCountMax]) {
    const result = await withThrottledProcesses(pids.slice(0, count), async () => produceTo(count))
    const name = `produce 1 KiB to ${count} brokers that run a tenth of the time each`
    rows.push({ name, value: megabytesPerSecond(result), unit: 'MB/s' })
  }
  await client.close()
  await stop()
  return rows
}

function megabytesPerSecond({ recordsPerSecond }: LoadResult): number {
  return (recordsPerSecond * recordBytes) / 1e6
}

/** Lets each process run in one of ten 5 ms slots, so that two cores emulate a host with one slow core per broker. */
async function withThrottledProcesses<T>(
  pids: readonly number[],
  work: () => Promise<T>,
): Promise<T> {
  let slot = 0
  const timer = setInterval(() => {
    slot = (slot + 1) % 10
    for (const [index, pid] of pids.entries())
      process.kill(pid, index === slot ? 'SIGCONT' : 'SIGSTOP')
  }, 5)
  const release = registerCleanup(async () => {
    clearInterval(timer)
    for (const pid of pids) process.kill(pid, 'SIGCONT')
    return Promise.resolve()
  })
  return work().finally(release)
}
