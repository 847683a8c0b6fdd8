/**
 * Benchmarks three nodes with very many partitions and groups: creation time, idle cost, recovery from the loss of the
 * active controller's node, and a full restart. Every partition has three replicas and one record, and every group has
 * committed offsets in ten partitions.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { sluice } from '../../../processes/command.ts'
import { startTemporaryCluster } from '../../../processes/temporary-cluster.ts'
import { KafkaCluster } from '../../kafka/kafka-cluster.ts'
import { Probe, topicPartitionCount } from '../../kafka/probe.ts'
import { registerCleanup } from '../../cleanup.ts'
import { cpuSeconds, residentMiB } from '../../proc.ts'
import { type Row, type Suite } from '../../row.ts'
import { rowOf } from '../../alternate.ts'

interface Size {
  readonly partitionCount: number
  readonly groupCount: number
}

/** A cluster whose nodes, with IDs 1 to 3, can be stopped and restarted. */
interface RestartableCluster {
  readonly bootstrap: string
  /** The process IDs of the running nodes. */
  readonly pids: readonly number[]
  readonly kill: (id: number) => Promise<void>
  /** Shuts down all nodes concurrently and gracefully. */
  readonly stop: () => Promise<void>
  /** Restarts the stopped nodes. */
  readonly resume: () => Promise<void>
  readonly close: () => Promise<void>
}

type Measurement = Pick<Row, 'name' | 'value' | 'unit'>

const upLimitMs = 200_000
const quietSeconds = 3
const idleSeconds = 5
/**
 * After a fault, only ten evenly spaced topics are written. Writing to all of them would take longer than the outage.
 */
const sampleCount = 10

/** Creates the suite for one size. With `withKafka`, Kafka then runs the same steps. */
export function large(fullSize: Size, withKafka: boolean): Suite {
  return async ({ isQuick }) => {
    const size = isQuick ? { partitionCount: 500, groupCount: 50 } : fullSize
    const ours = await measure(await startSluice(), size)
    const theirs = withKafka ? await measure(await KafkaCluster.start(3), size) : []
    return ours.map(({ name: step, value, unit }, index) => {
      const name = `${size.partitionCount} partitions, ${size.groupCount} groups: ${step}`
      const baseline = theirs[index]?.value
      if (baseline === undefined) return { name, value, unit }
      return rowOf({ name, unit, goal: 1, isLowerBetter: true }, [
        { ours: value, theirs: baseline },
      ])
    })
  }
}

async function measure(nodes: RestartableCluster, size: Size): Promise<readonly Measurement[]> {
  await using _ = { [Symbol.asyncDispose]: nodes.close }
  await using probe = new Probe(nodes.bootstrap)
  const topicCount = Math.ceil(size.partitionCount / topicPartitionCount)
  const topics = Array.from({ length: topicCount }, (__, index) => `topic-${index}`)
  const sample = topics.filter((__, index) => index % Math.ceil(topicCount / sampleCount) === 0)
  const groups = Array.from({ length: size.groupCount }, (__, index) => ({
    groupId: `group-${index}`,
    topic: `topic-${index % topicCount}`,
  }))
  const measurements: Measurement[] = []
  const record = (name: string, value: number, unit: string): void => {
    process.stderr.write(`  ${name}: ${value.toFixed(1)} ${unit}\n`)
    measurements.push({ name, value, unit })
  }
  let sinceMs = performance.now()
  let usedBefore = new Map<number, number>()
  const begin = (): void => {
    sinceMs = performance.now()
    usedBefore = new Map(nodes.pids.map((pid) => [pid, cpuSeconds([pid])]))
  }
  const used = (): number =>
    nodes.pids.reduce((sum, pid) => sum + cpuSeconds([pid]) - (usedBefore.get(pid) ?? 0), 0)
  const lap = (name: string): void => {
    record(name, (performance.now() - sinceMs) / 1000, 's')
    record(`${name}, CPU`, used(), 's')
    begin()
  }

  begin()
  await probe.createTopics(topics)
  await probe.writeTo(topics)
  lap('create all, and write a record to each')
  await probe.commit(groups)
  lap('each group commits')

  await pause(quietSeconds * 1000)
  begin()
  await pause(idleSeconds * 1000)
  record('idle CPU, all nodes', (100 * used()) / idleSeconds, '%')
  record('memory, largest node', Math.max(...nodes.pids.map(residentMiB)), 'MiB')

  await probe.untilInSync(topics)
  const { leaderId: victim } = await probe.controller()
  begin()
  await nodes.kill(victim)
  await probe.writeTo(sample)
  lap('kill -9 of the controller, until writes resume')
  await probe.readOffsets(groups)
  lap('then until all groups have their offsets')
  await nodes.resume()
  await probe.untilInSync(topics)
  lap('its restart, until all replicas are in sync')

  const { leaderEpoch: epochBefore } = await probe.controller()
  begin()
  await nodes.stop()
  record('stop all nodes', (performance.now() - sinceMs) / 1000, 's')
  begin()
  await nodes.resume()
  await probe.writeTo(sample)
  await probe.readOffsets(groups)
  await probe.untilInSync(topics)
  lap('start all, until all replicas are in sync')
  const { leaderEpoch } = await probe.controller()
  record('stop and start all, controller elections', leaderEpoch - epochBefore, 'epochs')
  return measurements
}

async function startSluice(): Promise<RestartableCluster> {
  const running = await startTemporaryCluster()
  const { cluster, bootstrap } = running
  let { status } = running
  return {
    bootstrap,
    get pids() {
      return status.nodes.flatMap(({ pid }) => pid ?? [])
    },
    kill: async (id) => {
      await cluster.kill(id)
      status = await cluster.status()
    },
    stop: async () => {
      await cluster.down()
      status = await cluster.status()
    },
    resume: async () => {
      // The CLI starts the bundled nodes, whereas `cluster.up` would start them from the sources.
      const up = await sluice(['cluster', 'up', '--dir', running.dir], { limitMs: upLimitMs })
      if (up.status !== 0) throw new Error(up.stderr)
      status = await cluster.status()
    },
    close: registerCleanup(async () => running[Symbol.asyncDispose]()),
  }
}
