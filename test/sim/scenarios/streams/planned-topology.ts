/**
 * The topology of a seed: one kind of window, and optionally a repartitioned aggregate and joins. Values are record
 * names such as `l17`, and each aggregate is the list of names that went into it. A result therefore shows which record
 * was lost, duplicated or assigned to the wrong window.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  type KGroupedStream,
  type KStream,
} from '../../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import {
  type TimeWindow,
  windows,
} from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { type Topology } from '../../../../src/features/streams/core/topology/topology.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'

const stringSerdes = { key: serde.string, value: serde.string }
/** No record of a seed is later than this, so joins drop none. */
const joinGraceMs = 600_000

/** Marks the last record of each input partition, whose timestamp releases all others from a repartition topic. */
export const endKeyPrefix = 'end-'

/** The input topics. */
export const lefts = topic('lefts', stringSerdes)
export const rights = topic('rights', stringSerdes)

/** The output topics, one for each kind of operator. */
export const resultTopics = {
  /** The lists of names by key and window. */
  windows: topic('windows', stringSerdes),
  /** The lists of names by the name's last digit, which repartitions records across all tasks. */
  digits: topic('digits', stringSerdes),
  /** The same by tumbling window, which needs watermarks. Without this result, the application uses stream time. */
  spans: topic('spans', stringSerdes),
  /** Pairs of a left and a right record with the same key and nearly the same timestamp (stream-stream join). */
  pairs: topic('pairs', stringSerdes),
  /** The newest left and right record of each key (table-table join). */
  newest: topic('newest', stringSerdes),
} as const

export type ResultTopic = keyof typeof resultTopics

/** The operators of a seed. */
export interface OperatorPlan {
  readonly window: TimeWindow['type'] | 'session'
  /**
   * When a window's result is emitted: on every update, or once when it closes, by the emit strategy or by `suppress`.
   */
  readonly emit: 'changes' | 'final' | 'suppressed'
  readonly sizeMs: number
  readonly graceMs: number
  readonly results: readonly ResultTopic[]
}

/** Draws the operators of a seed. */
export function plannedOperators(random: Random): OperatorPlan {
  const kinds = ['tumbling', 'hopping', 'sliding', 'session'] as const
  const others = (['digits', 'pairs', 'newest'] as const).filter(() => random.chance(0.4))
  const plan: OperatorPlan = {
    window: kinds[random.below(kinds.length)] ?? 'tumbling',
    emit: random.chance(0.5) ? 'changes' : random.chance(0.5) ? 'final' : 'suppressed',
    sizeMs: 100 + random.below(1500),
    graceMs: random.below(500),
    results: ['windows', ...others],
  }
  // The test driver uses stream time, with which `suppress` closes these windows a millisecond early.
  const needsStreamTime = plan.emit === 'suppressed' && ['sliding', 'session'].includes(plan.window)
  if (needsStreamTime || random.chance(0.3)) return plan
  return { ...plan, results: [...plan.results, 'spans'] }
}

/** Builds a plan's topology. The application and the batch recomputation both use it. */
export function topologyOf(plan: OperatorPlan): Topology {
  const builder = new StreamsBuilder()
  const left = builder.stream(lefts)
  sendWindows(left.groupByKey(), plan)
  // No partition ever becomes idle, so the last records would wait for their turn indefinitely.
  if (plan.results.includes('digits'))
    left
      .groupBy((value) => value.slice(-1))
      .aggregate(noNames, addName, { store: 'digits', value: serde.string, ordered: false })
      .toStream()
      .mapValues((names) => names ?? '', { value: serde.string })
      .to(resultTopics.digits)
  if (plan.results.includes('spans'))
    left
      .filter((_, key) => key?.startsWith(endKeyPrefix) !== true)
      .groupBy((value) => value.slice(-1))
      .windowedBy(timeWindow('tumbling', plan.sizeMs, plan.graceMs))
      .aggregate(noNames, addName, { store: 'spans', value: serde.string })
      .toStream((_, { key, startMs }) => `${key} ${startMs}`, { key: serde.string })
      .to(resultTopics.spans)
  const needsRight = plan.results.includes('pairs') || plan.results.includes('newest')
  if (needsRight) sendJoins(left, builder.stream(rights), plan)
  return builder.build()
}

function sendWindows(grouped: KGroupedStream<string, string>, plan: OperatorPlan): void {
  const { window, emit: sends, sizeMs, graceMs } = plan
  const emit = { emit: sends === 'final' ? 'on-window-close' : 'on-update' } as const
  // The expected results come from stream time, which applies records as they arrive. `spans` is ordered.
  const stored = { store: 'windows', value: serde.string, ordered: false } as const
  const table =
    window === 'session'
      ? grouped
          .windowedBy(windows.session({ gapMs: sizeMs, graceMs }), emit)
          .aggregate(noNames, addName, { ...stored, merge: (one, other) => one + other })
      : grouped
          .windowedBy(timeWindow(window, sizeMs, graceMs), emit)
          .aggregate(noNames, addName, stored)
  const emitted =
    sends === 'suppressed' ? table.suppress({ store: 'held', until: 'window-closes' }) : table
  emitted
    .toStream((_, { key, startMs, endMs }) => `${key} ${startMs} ${endMs}`, { key: serde.string })
    .mapValues((names) => names ?? '', { value: serde.string })
    .to(resultTopics.windows)
}

function timeWindow(type: TimeWindow['type'], sizeMs: number, graceMs: number): TimeWindow {
  if (type === 'tumbling') return windows.tumbling({ sizeMs, graceMs })
  if (type === 'sliding') return windows.sliding({ differenceMs: sizeMs, graceMs })
  return windows.hopping({ sizeMs, advanceMs: Math.ceil(sizeMs / 3), graceMs })
}

type StringStream = KStream<string | undefined, string>

function sendJoins(
  left: StringStream,
  right: StringStream,
  { results, sizeMs }: OperatorPlan,
): void {
  const joiner = (one: string, other: string): string => `${one}+${other}`
  if (results.includes('pairs'))
    left
      .join(right, joiner, {
        store: 'pairs',
        withinMs: sizeMs,
        graceMs: joinGraceMs,
        value: serde.string,
      })
      .to(resultTopics.pairs)
  if (results.includes('newest'))
    left
      .toTable({ store: 'newest-left', ordered: false })
      .join(right.toTable({ store: 'newest-right', ordered: false }), joiner, {
        value: serde.string,
      })
      .toStream()
      .mapValues((pair) => pair ?? '', { value: serde.string })
      .to(resultTopics.newest)
}

function noNames(): string {
  return ''
}

/** Appends a space after each name, so that lists can be merged by concatenation. */
function addName(names: string, name: string): string {
  return `${names}${name} `
}
