/**
 * Moves the starts of this broker's logs every `log.retention.check.interval.ms`. A leader moves its start by
 * the topic's retention, followers take the leader's start from its answers (`replica-stream.ts`), and both
 * drop the segments below their start that had to stay so far.
 */
import { type AgeOf, Ages } from '../../base/ages.ts'
import { type Offset } from '../../base/id.ts'
import { planRetention } from '../../core/replica/segment-plan.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type HostedPartition } from './hosted-partition.ts'

export interface LogUpkeepParts {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  /** Records grow old by it. */
  readonly time: SteadyTime
  readonly intervalMs: number
  readonly hosted: () => Iterable<HostedPartition>
  readonly moved: (hosted: HostedPartition) => void
}

/** Looks after logs until `signal` aborts. */
export async function keepUp(parts: LogUpkeepParts, signal: AbortSignal): Promise<void> {
  const ages = new Ages()
  for (;;) {
    await sleep(parts.ports.clock, parts.intervalMs, signal)
    if (signal.aborted) return
    const ageOf = ages.at(parts.time.now())
    for (const hosted of [...parts.hosted()]) await keepUpOne(parts, hosted, ageOf)
    ages.sweep()
  }
}

async function keepUpOne(
  parts: LogUpkeepParts,
  hosted: HostedPartition,
  ageOf: AgeOf,
): Promise<void> {
  const { log } = hosted
  const start = log.startOffset()
  const planned = startOf(hosted, ageOf) ?? start
  const [oldest] = log.segments()
  if (planned <= start && (oldest === undefined || oldest.next > start)) return
  const where = { topic: hosted.topicName, partition: hosted.partition, from: start, to: planned }
  if (planned > start) parts.ports.telemetry.log('debug', 'log-start-due', where)
  try {
    if (!(await hosted.startAt(planned))) return
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return // told by the directory, which takes no writes now
  }
  if (planned <= start) return
  parts.ports.telemetry.log('info', 'log-start-moved', where)
  parts.moved(hosted)
}

function startOf(hosted: HostedPartition, ageOf: AgeOf): Offset | undefined {
  const leader = hosted.state.leader()
  const config = hosted.config()
  if (leader === undefined || !config['cleanup.policy'].includes('delete')) return undefined
  // `engine/tiered` moves the start of such a log, since it knows what the object store has.
  if (hosted.old() !== undefined) return undefined
  return planRetention(hosted.log.segments(), {
    retentionMs: config['retention.ms'],
    retentionBytes: config['retention.bytes'],
    highWatermark: leader.highWatermark(),
    ageOf: (segment, storedAtMs) => ageOf(`${hosted.key}/${segment}`, storedAtMs),
  })
}
