/** Detects leaderless partitions while a topic is read, so that the command can report them and read the others. */
import { setTimeout as pause } from 'node:timers/promises'
import { SluiceError } from '../../../client/errors.ts'
import { type Client } from '../../sdk/client.ts'
import { describeFailure } from '../../operations/failure.ts'
import { partitionsOf } from './offsets.ts'

const pollIntervalMs = 250
const attemptsMax = 4
/** Errors that the SDK has already retried. */
const finalCodes = new Set(['BROKER_UNREACHABLE', 'UNKNOWN_TOPIC_OR_PARTITION'])
/** After this long without records, the command checks whether partitions have lost their leaders. */
const idleMs = 5000

/**
 * Retries `request` after a retriable error. A leader that has just died stays in the metadata until the cluster
 * notices.
 */
export async function retryOnLeaderChange<T>(request: () => Promise<T>): Promise<T> {
  for (let left = attemptsMax; ; left--) {
    try {
      return await request()
    } catch (cause) {
      const { code, isRetriable } = describeFailure(cause)
      if (left === 1 || !isRetriable || finalCodes.has(code)) throw cause
    }
  }
}

/**
 * Splits the selected partitions (all if `text` is undefined) into those that have a leader and those that still have
 * none after the timeout.
 */
export async function partitionsToRead(
  client: Client,
  topic: string,
  {
    text,
    timeoutMs,
    signal,
  }: {
    readonly text: string | undefined
    readonly timeoutMs: number
    readonly signal: AbortSignal
  },
): Promise<{ readonly led: readonly number[]; readonly leaderless: readonly number[] }> {
  const untilMs = performance.now() + timeoutMs
  for (;;) {
    const { partitions } = await client.admin.describeTopic(topic, { signal })
    const selected = partitionsOf(text, { topic, count: partitions.length })
    const hasLeader = (partition: number): boolean => partitions[partition]?.leader !== undefined
    const leaderless = selected.filter((partition) => !hasLeader(partition))
    if (leaderless.length === 0 || performance.now() > untilMs)
      return { led: selected.filter(hasLeader), leaderless }
    await pause(pollIntervalMs, undefined, { signal })
  }
}

export function leaderlessError(
  topic: string,
  partitions: readonly number[],
  consequence: string,
): SluiceError {
  const names = partitions.map((partition) => `${topic}-${partition}`).join(', ')
  const has = partitions.length === 1 ? 'has' : 'have'
  const message = `${names} ${has} no leader, ${consequence}: sluice topic describe ${topic}`
  return new SluiceError('LEADER_NOT_AVAILABLE', message)
}

/** While no records arrive, reports each awaited partition that has lost its leader, once. */
export async function watchLeaders(
  client: Client,
  topic: string,
  consumer: {
    readonly pendingPartitions: () => readonly number[]
    readonly lastBatchAtMs: () => number
    readonly note: (text: string) => void
    readonly signal: AbortSignal
  },
): Promise<void> {
  const { signal } = consumer
  const reported = new Set<number>()
  for (;;) {
    const dueMs = consumer.lastBatchAtMs() + idleMs - performance.now()
    await pause(dueMs > 0 ? dueMs : idleMs, undefined, { signal }).catch(() => undefined)
    if (signal.aborted) return
    if (performance.now() - consumer.lastBatchAtMs() < idleMs) continue
    const detail = await client.admin.describeTopic(topic, { signal }).catch(() => undefined)
    const lost = consumer
      .pendingPartitions()
      .filter((partition) => detail?.partitions[partition]?.leader === undefined)
    const unreported =
      detail === undefined ? [] : lost.filter((partition) => !reported.has(partition))
    for (const partition of unreported) reported.add(partition)
    if (unreported.length > 0)
      consumer.note(leaderlessError(topic, unreported, 'so the command waits for one').message)
  }
}
