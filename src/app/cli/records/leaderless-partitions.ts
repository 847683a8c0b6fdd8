/** Detects leaderless partitions while a topic is read, so that the command can report them and read the others. */
import { setTimeout as pause } from 'node:timers/promises'
import { SluiceError } from '../../../engine/client/errors.ts'
import { type Client } from '../../sdk/client.ts'
import { describeFailure } from '../../operations/failure.ts'
import { partitionsOf } from './offsets.ts'

const lookEveryMs = 250
const triesMax = 4
/** Errors that the SDK has already retried. */
const isFinal = new Set(['BROKER_UNREACHABLE', 'UNKNOWN_TOPIC_OR_PARTITION'])
/** After this long without records, the command checks whether partitions have lost their leaders. */
const quietMs = 5000

/**
 * Retries `request` after a retriable error. A leader that has just died stays in the metadata until the cluster
 * notices.
 */
export async function withLeaders<T>(request: () => Promise<T>): Promise<T> {
  for (let left = triesMax; ; left--) {
    try {
      return await request()
    } catch (cause) {
      const { code, isRetriable } = describeFailure(cause)
      if (left === 1 || !isRetriable || isFinal.has(code)) throw cause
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
    const wanted = partitionsOf(text, { topic, count: partitions.length })
    const hasLeader = (partition: number): boolean => partitions[partition]?.leader !== undefined
    const leaderless = wanted.filter((partition) => !hasLeader(partition))
    if (leaderless.length === 0 || performance.now() > untilMs)
      return { led: wanted.filter(hasLeader), leaderless }
    await pause(lookEveryMs, undefined, { signal })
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
  reading: {
    readonly waitsFor: () => readonly number[]
    readonly heardAtMs: () => number
    readonly note: (text: string) => void
    readonly signal: AbortSignal
  },
): Promise<void> {
  const { signal } = reading
  const reported = new Set<number>()
  for (;;) {
    const dueMs = reading.heardAtMs() + quietMs - performance.now()
    await pause(dueMs > 0 ? dueMs : quietMs, undefined, { signal }).catch(() => undefined)
    if (signal.aborted) return
    if (performance.now() - reading.heardAtMs() < quietMs) continue
    const detail = await client.admin.describeTopic(topic, { signal }).catch(() => undefined)
    const lost = reading
      .waitsFor()
      .filter((partition) => detail?.partitions[partition]?.leader === undefined)
    const news = detail === undefined ? [] : lost.filter((partition) => !reported.has(partition))
    for (const partition of news) reported.add(partition)
    if (news.length > 0)
      reading.note(leaderlessError(topic, news, 'so the command waits for one').message)
  }
}
