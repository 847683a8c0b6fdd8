/**
 * One run with a single injected fault. Logs of both flush modes are written, checkpointed, rolled and truncated until
 * the fault occurs or the workload ends. The directory is then reopened without faults and checked for all acknowledged
 * records.
 */
import { compareBytes, concatBytes } from '../../../src/base/bytes.ts'
import { offset } from '../../../src/base/id.ts'
import { StorageFault } from '../../../src/ports/fault.ts'
import { type LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../../src/log/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  readAll,
  topicOf,
} from '../../sim/scenarios/storage/storage-fixture.ts'

/** The environment of a run: the simulator or real files. */
export interface FaultEnvironment {
  /** Opens the directory with or without fault injection. */
  readonly open: (isFaulty: boolean) => Promise<LogDirectory>
  /** Waits until the table and the checkpointer are idle. */
  readonly untilIdle: () => Promise<void>
  /** Whether `end` destroys unsynced writes. */
  readonly losesPower: boolean
  /** Cuts the simulated power, or closes the real directory. */
  readonly end: (directory: LogDirectory | undefined) => Promise<void>
}

interface TrackedLog {
  readonly index: number
  readonly mode: 'ack' | 'interval'
  batches: { readonly next: number; readonly bytes: Uint8Array }[]
  /** All records below this offset were acknowledged. */
  acked: number
}

const rounds = 22
const segmentBytes = 24 * 1024

/** Runs the workload and returns the violations. */
export async function runWithFault(environment: FaultEnvironment): Promise<readonly string[]> {
  const logs: TrackedLog[] = [0, 1, 2, 3].map((index) => ({
    index,
    mode: index === 3 ? 'interval' : 'ack',
    batches: [],
    acked: 0,
  }))
  const violations: string[] = []
  let directory: LogDirectory | undefined
  try {
    directory = await environment.open(true)
    await runWorkload(directory, logs, environment)
    await directory.close()
  } catch (cause) {
    if (!(cause instanceof StorageFault)) violations.push(`not a storage fault: ${String(cause)}`)
    else if (directory !== undefined && directory.state() === 'online' && cause.code === 'poisoned')
      violations.push(`the directory is poisoned but online: ${cause.message}`)
    else if (cause.message.length === 0) violations.push('a storage fault has no message')
  }
  await environment.end(directory)
  const reopened = await environment.open(false)
  for (const log of logs)
    violations.push(
      ...(await compare(reopened, log, environment.losesPower && log.mode === 'interval')),
    )
  await reopened.close()
  await environment.end(undefined)
  return violations
}

async function runWorkload(
  directory: LogDirectory,
  logs: readonly TrackedLog[],
  environment: FaultEnvironment,
): Promise<void> {
  const open = await Promise.all(
    logs.map(async ({ index, mode }) => createLog(directory, index, mode, segmentBytes)),
  )
  for (let round = 0; round < rounds; round++) {
    const results = await Promise.allSettled(
      logs.map(async (tracked, at) => append(tracked, open[at], round)),
    )
    for (const result of results) if (result.status === 'rejected') throw result.reason
    if (round % 3 === 2) await environment.untilIdle()
    const log = logs[round % 2]
    if (log !== undefined && round % 5 === 4) await truncate(log, open[log.index])
  }
}

async function append(
  tracked: TrackedLog,
  log: PartitionLog | undefined,
  round: number,
): Promise<void> {
  if (log === undefined) return
  for (let count = 0; count < 3; count++) {
    const bytes = (round + count + tracked.index) % 4 === 0 ? 7000 : 300
    const base = log.endOffset()
    const tag = `${tracked.index}.${round}.${count} `
    const batch = createBatch({ base, tag, bytes, epoch: round })
    const durable = log.append(batch)
    tracked.batches.push({ next: log.endOffset(), bytes: batch })
    await durable
    tracked.acked = log.endOffset()
  }
}

async function truncate(tracked: TrackedLog, log: PartitionLog | undefined): Promise<void> {
  if (log === undefined) return
  const to = log.endOffset() - 4
  tracked.acked = Math.min(tracked.acked, to)
  await log.truncateTo(offset(to))
  tracked.batches = tracked.batches.filter(({ next }) => next <= to)
}

async function compare(
  directory: LogDirectory,
  { index, batches, acked }: TrackedLog,
  mayHaveLost: boolean,
): Promise<readonly string[]> {
  const log = directory.logs().find(({ topicId }) => topicId === topicOf(index))
  if (log === undefined)
    return acked > 0 ? [`log ${index} is missing, but was acknowledged up to ${acked}`] : []
  const found = concatBytes(await readAll(log))
  const isUnclean = directory.report.uncleanLogs.some(({ topicId }) => topicId === topicOf(index))
  const violations: string[] = []
  if (isUnclean && !mayHaveLost) violations.push(`log ${index} is reported as unclean`)
  if (!isPrefix(found, batches))
    violations.push(`log ${index} contains bytes that were not appended`)
  if (log.endOffset() < acked && !(mayHaveLost && isUnclean))
    violations.push(`log ${index} ends at ${log.endOffset()}, but was acknowledged up to ${acked}`)
  return violations
}

function isPrefix(found: Uint8Array, batches: readonly { readonly bytes: Uint8Array }[]): boolean {
  const expected = concatBytes(batches.map(({ bytes }) => bytes))
  return compareBytes(found, expected.subarray(0, found.length)) === 0
}
