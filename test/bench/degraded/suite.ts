/**
 * Degrades one node of Sluice and of Kafka, each time on a new cluster, and measures writes and offset commits with
 * Kafka's Java client. The node is the active controller, and also a leader, a follower and a group coordinator.
 */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Client } from '../../../src/app/sdk/index.ts'
import { until } from '../../chaos/until.ts'
import { runLoad } from '../cases/sluice-side.ts'
import { stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { startSluiceServer } from '../cluster-pair.ts'
import { javaArguments } from '../kafka/java.ts'
import { type Row, type Suite } from '../row.ts'
import {
  type DegradableCluster,
  nodeIds,
  startDegradableKafka,
  startDegradableSluice,
} from './clusters.ts'
import { type Degrade, faults } from './faults.ts'

export const degradedCases = [...Object.keys(faults), 'healthy']

export interface DegradedOptions {
  readonly names: readonly string[]
  /** The length of the `healthy` case. */
  readonly minutes: number
  readonly withKafka: boolean
}

interface Operation {
  readonly lane: string
  readonly endedAtMs: number
  readonly latencyMs: number
}

interface Figures {
  readonly stallMs: number
  readonly healthyMs: number
  readonly laterMs: number
}

const kinds = ['write', 'commit'] as const
const program = fileURLToPath(new URL('../kafka/Degraded.java', import.meta.url))
const full = { warmUpMs: 5000, healthyMs: 10_000, recoveryMs: 30_000, laterMs: 15_000 }
const quick = { warmUpMs: 0, healthyMs: 1000, recoveryMs: 2000, laterMs: 1000 }

export function degraded({ names, minutes, withKafka }: DegradedOptions): Suite {
  return async ({ isQuick }) => {
    const rows: Row[] = []
    const timing = isQuick ? quick : full
    for (const name of names.length > 0 ? names : degradedCases) {
      process.stderr.write(`  ${name}\n`)
      const degrade = faults[name]
      if (degrade === undefined) {
        rows.push(...(await countDemotions(minutes)))
        continue
      }
      const hasProxies = name === 'slow-link'
      const ours = await measure(await startDegradableSluice(hasProxies), degrade, timing)
      const theirs = withKafka
        ? await measure(await startDegradableKafka(hasProxies), degrade, timing)
        : []
      for (const [at, figures] of ours.entries())
        rows.push(...rowsOf(`${name}, ${kinds[at]}s`, figures, theirs[at]))
    }
    return rows
  }
}

function rowsOf(title: string, ours: Figures, theirs: Figures | undefined): readonly Row[] {
  const row = (name: string, key: keyof Figures): Row => ({
    name: `degraded: ${title}, ${name}`,
    value: ours[key],
    unit: 'ms',
    isLowerBetter: true,
    ...(theirs && { baseline: theirs[key], ratio: theirs[key] / ours[key] }),
  })
  return [
    { ...row('longest stall', 'stallMs'), atMost: 15_000 },
    row('p99 before', 'healthyMs'),
    { ...row('p99 after 30 s', 'laterMs'), atMost: Math.ceil(2 * ours.healthyMs) },
  ]
}

/** Returns the figures of each kind of operation, and closes the cluster. */
async function measure(
  cluster: DegradableCluster,
  degrade: Degrade,
  timing: typeof full,
): Promise<readonly Figures[]> {
  // The optimizing compiler would take CPU time from the brokers throughout a run this short.
  const options = ['-XX:TieredStopAtLevel=1', ...(await javaArguments())]
  const clients = spawn('java', [...options, program, cluster.bootstrap], {
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const stopClients = registerCleanup(async () => stopChild(clients))
  const operations: Operation[] = []
  const lastAtMs = new Map<string, number>()
  let controller = 0
  createInterface(clients.stdout).on('line', (line) => {
    const [kind, index, latency] = line.split(' ')
    if (kind === 'controller') controller = Number(index)
    if (!kinds.some((each) => each === kind)) return
    const lane = `${kind} ${index}`
    lastAtMs.set(lane, performance.now())
    operations.push({ lane, endedAtMs: performance.now(), latencyMs: Number(latency) })
  })
  try {
    await until('every client has succeeded once', 120_000, async () =>
      Promise.resolve(lastAtMs.size === kinds.length * nodeIds.length || undefined),
    )
    await pause(timing.warmUpMs + timing.healthyMs)
    const faultAtMs = performance.now()
    await degrade(cluster, controller, timing.recoveryMs + timing.laterMs)
    const endedAtMs = performance.now()
    for (const [lane, atMs] of lastAtMs)
      if (endedAtMs - atMs > 1000) operations.push({ lane, endedAtMs, latencyMs: endedAtMs - atMs })
    return kinds.map((kind) => {
      const ofKind = operations.filter(({ lane }) => lane.startsWith(kind))
      return {
        stallMs: Math.max(
          ...ofKind.filter((each) => each.endedAtMs > faultAtMs).map(({ latencyMs }) => latencyMs),
        ),
        healthyMs: p99Between(
          ofKind.filter((each) => each.endedAtMs <= faultAtMs),
          faultAtMs - timing.healthyMs,
          faultAtMs,
        ),
        laterMs: p99Between(ofKind, faultAtMs + timing.recoveryMs, endedAtMs),
      }
    })
  } finally {
    await stopClients()
    await cluster.close()
  }
}

/** A stalled operation also stands for those that were due meanwhile, one every 50 ms. */
function p99Between(operations: readonly Operation[], fromMs: number, toMs: number): number {
  const latencies: number[] = []
  for (const { endedAtMs, latencyMs } of operations)
    for (let ms = latencyMs; ms > 0; ms -= 50)
      if (endedAtMs - ms >= fromMs && endedAtMs - ms < toMs) latencies.push(ms)
  return (
    latencies.sort((left, right) => left - right)[Math.ceil(latencies.length * 0.99) - 1] ?? NaN
  )
}

/** Produces without a limit to a healthy cluster: half of the time evenly, and half to a single partition. */
async function countDemotions(minutes: number): Promise<readonly Row[]> {
  const { bootstrap, pids, close } = await startSluiceServer(nodeIds.length, undefined, [
    'log.retention.check.interval.ms=1000',
  ])
  try {
    await using client = new Client({ bootstrap })
    const rows: Row[] = []
    const config = {
      'segment.bytes': String(64 << 20),
      'retention.bytes': String(64 << 20),
      'file.delete.delay.ms': '1000',
    }
    for (const [topic, partitions] of [
      ['even', 6],
      ['skewed', 1],
    ] as const) {
      await client.admin.createTopic(topic, { partitions, replicationFactor: 3, config })
      const work = { type: 'produce', recordBytes: 1024, call: 'send-many' } as const
      const { recordsPerSecond } = await runLoad({
        bootstrap,
        topic,
        work,
        warmUpSeconds: 1,
        seconds: minutes * 30,
        brokerPids: pids,
      })
      rows.push({
        name: `degraded: healthy, ${topic} full load`,
        value: recordsPerSecond,
        unit: 'rec/s',
      })
    }
    const events = await Promise.all(
      nodeIds.map(async (id) => client.admin.explain({ type: 'broker', name: String(id) })),
    )
    const demotions = events.flat().filter(({ what }) => what.includes('was demoted'))
    for (const { what } of demotions) process.stderr.write(`  ${what}\n`)
    return [
      ...rows,
      {
        name: `degraded: healthy, demotions in ${minutes} min`,
        value: demotions.length,
        unit: 'demotions',
        atMost: 0,
      },
    ]
  } finally {
    await close()
  }
}
