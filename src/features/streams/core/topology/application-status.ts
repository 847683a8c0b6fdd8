/**
 * Derives an application's watermarks and discard counts from its committed offsets, for the CLI, `doctor` and the
 * console. They are as recent as the last commit of each task.
 */
import { Discards, missCauses, type OperatorDiscards } from './discards.ts'
import { decodeReport, type InputReport } from './time/input-report.ts'

interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

interface SubtopologyTopics {
  readonly sourceTopics: readonly string[]
  readonly repartitionSourceTopics: readonly { readonly name: string }[]
  readonly repartitionSinkTopics: readonly string[]
}

export interface TopicWatermark {
  readonly topic: string
  /** The lowest watermark of the topic's partitions. Null if one of them has none yet. */
  readonly watermarkMs: number | null
  /** The partition, possibly further upstream, that must advance first. Null if the inputs are idle. */
  readonly heldBy: TopicPartition | null
}

export interface ApplicationStatus {
  readonly watermarks: readonly TopicWatermark[]
  readonly operators: readonly (OperatorDiscards & { readonly advice: string | null })[]
}

type Input = TopicPartition & InputReport

export function applicationStatus(
  offsets: readonly (TopicPartition & { readonly metadata: string })[],
  subtopologies: readonly SubtopologyTopics[] = [],
): ApplicationStatus {
  const discards = new Discards()
  for (const { metadata } of offsets) discards.addCommitted(metadata)
  const inputs = offsets
    .flatMap(({ topic, partition, metadata }) => {
      const report = decodeReport(metadata)
      return report === undefined ? [] : { topic, partition, ...report }
    })
    .sort((one, other) => one.watermarkMs - other.watermarkMs)
  const lowest = new Map(inputs.toReversed().map((input) => [input.topic, input]))
  const watermarks = Array.from(lowest.values(), (input) => {
    const holder = holderOf(input, inputs, subtopologies)
    return {
      topic: input.topic,
      watermarkMs: input.watermarkMs < 0 ? null : input.watermarkMs,
      heldBy: holder === undefined ? null : { topic: holder.topic, partition: holder.partition },
    }
  })
  const operators = discards
    .all()
    .map((each) => ({ ...each, advice: each.cause === null ? null : missCauses[each.cause] }))
  return {
    watermarks: watermarks.sort((one, other) => (one.topic < other.topic ? -1 : 1)),
    operators: operators.sort((one, other) => (one.operator < other.operator ? -1 : 1)),
  }
}

/** Follows the slowest writers upstream. `inputs` are sorted by watermark. */
function holderOf(
  from: Input,
  inputs: readonly Input[],
  subtopologies: readonly SubtopologyTopics[],
): Input | undefined {
  const path = new Set([from])
  let last = from
  for (const input of path) {
    last = input
    const writer = subtopologies.find((part) => part.repartitionSinkTopics.includes(input.topic))
    if (writer === undefined) break
    const read = [...writer.sourceTopics, ...writer.repartitionSourceTopics.map(({ name }) => name)]
    const own = inputs.filter(
      (each) =>
        each.partition === input.slowestWriter && read.includes(each.topic) && !path.has(each),
    )
    const next = own.find(({ isIdle }) => !isIdle) ?? own[0]
    if (next !== undefined) path.add(next)
  }
  if (!last.isIdle) return last
  // An idle partition follows the slowest active one.
  return inputs.find(
    ({ topic, isIdle, readMs }) =>
      !isIdle && (topic === last.topic || (readMs >= 0 && readMs === last.readMs)),
  )
}
