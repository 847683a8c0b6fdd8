/**
 * Orders a task's input without watermarks, as Kafka Streams does. Among the next records of its partitions, the oldest
 * is processed first. If a partition has no buffered record but is known to have more, the task waits for it (KIP-695).
 * The sides of a stream-table join also wait for records that have yet to be written (`lookup-wait.ts`).
 */
import {
  decodePosition,
  encodePosition,
  markersEntry,
  mayPrecedeMarkers,
} from '../../core/topology/time/input-report.ts'
import {
  isMarker,
  progressValueOf,
  stampOf,
  withoutProgress,
  writerOf,
} from '../../core/topology/time/progress-header.ts'
import { isProcessed, type MergePosition } from '../../core/topology/time/writer-merge.ts'
import { type LookupWait } from './lookup-wait.ts'
import { bytesRecordOf } from './partition-input.ts'
import {
  type NextRecord,
  type SourcePosition,
  type TaskInputs,
  type TaskSource,
} from './task-inputs.ts'

interface Lane {
  readonly source: TaskSource
  readonly wait: LookupWait | undefined
  /** What the task had processed beyond the committed offset, if it ran with watermarks before. */
  resumed: MergePosition
  next: NextRecord | undefined
  /** The time of `next`, once it has been extracted. */
  timeMs: number | undefined
}

export class StreamTimeInputs implements TaskInputs {
  isAging = false
  readonly #lanes: readonly Lane[]
  readonly #eventTimeOf: (next: NextRecord) => number

  /** The earlier of `sources` wins a tie. */
  constructor(
    sources: readonly TaskSource[],
    eventTimeOf: (next: NextRecord) => number,
    waits: readonly LookupWait[],
  ) {
    const resumed = decodePosition('')
    this.#lanes = sources.map((source, at) => ({
      source,
      wait: waits[at],
      resumed,
      next: undefined,
      timeMs: undefined,
    }))
    this.#eventTimeOf = eventTimeOf
    // Only a leader knows that an input has no older record to wait for.
    if (sources.length > 1) for (const { input } of sources) input.reader.replica.pinToLeader()
  }

  start(): void {
    for (const lane of this.#lanes) lane.resumed = decodePosition(lane.source.metadata)
  }

  update(nowMs: number): void {
    for (const { source, wait } of this.#lanes) wait?.observe(source, nowMs)
  }

  hasNext(): boolean {
    return this.next() !== undefined
  }

  next(): NextRecord | undefined {
    const lanes = this.#lanes
    if (lanes.length === 1) return lanes[0] && peek(lanes[0])
    this.isAging = false
    let oldest: Lane | undefined
    let oldestMs = Infinity
    for (const lane of lanes) {
      const next = peek(lane)
      if (next === undefined) {
        if (lane.source.input.isAtEnd()) continue
        return undefined
      }
      if (lane.timeMs === undefined) {
        const timeMs = this.#eventTimeOf(next)
        lane.timeMs = lane.wait?.read(timeMs) ?? timeMs
      }
      if (lane.timeMs >= oldestMs) continue
      oldest = lane
      oldestMs = lane.timeMs
    }
    this.isAging =
      oldest?.next !== undefined &&
      oldest.wait?.mayBePreceded(oldest.next.record.offset, oldestMs) === true
    return this.isAging ? undefined : oldest?.next
  }

  take({ source }: NextRecord): void {
    source.input.take()
  }

  positionOf(source: TaskSource): SourcePosition {
    const offset = source.input.reader.position
    const own = this.#lanes.filter((lane) => lane.source === source)
    const entries = own.flatMap(({ resumed }) => encodePosition(resumed, offset ?? 0))
    if (mayPrecedeMarkers(source.metadata) && !source.input.isAtEnd()) entries.push(markersEntry)
    return { offset, entries }
  }
}

/** Returns a partition's next record, without anything that watermarks have left in a repartition topic. */
function peek(lane: Lane): NextRecord | undefined {
  const { source, resumed } = lane
  for (let record = source.input.peek(); record !== undefined; record = source.input.peek()) {
    if (lane.next?.record === record) return lane.next
    let bytes = bytesRecordOf(record)
    if (source.isRepartition && (bytes.headers.length > 0 || record.offset < resumed.end)) {
      const value = progressValueOf(bytes.headers)
      const stampMs = value === undefined ? -1 : stampOf(value, record.timestampMs)
      if (
        isMarker(bytes.headers) ||
        isProcessed(resumed, value && writerOf(value), { stampMs, offset: record.offset })
      ) {
        source.input.take()
        continue
      }
      bytes = bytesRecordOf(record, withoutProgress(bytes.headers))
    }
    lane.next = { source, record, bytes }
    lane.timeMs = undefined
    return lane.next
  }
  return undefined
}
