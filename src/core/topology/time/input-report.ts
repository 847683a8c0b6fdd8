/**
 * The event-time entries in the metadata of a committed input offset (`offset-metadata.ts`). A task resumes from them,
 * other processes follow them, and tools display them. Older versions ignore them. Numbers are in base 36.
 *
 * - `t=WATERMARK,READ,AGED,WRITER,FLAGS`: an `InputReport`.
 * - `s=END,BACK,BACK...`: a `MergePosition`, with each writer's offset as its distance from `END`.
 */
import { entryOf } from '../offset-metadata.ts'
import { type SourceState } from './source-watermark.ts'
import { type MergePosition } from './writer-merge.ts'

/** The most tasks that may write one repartition topic. Their merge position must fit in the metadata. */
export const writerCountMax = 256

/** The event time of one input partition. The fields of `SourceState` matter only for a user's topic. */
export interface InputReport extends SourceState {
  readonly watermarkMs: number
  /** For a repartition topic, the writer that holds the watermark back. Otherwise -1. */
  readonly slowestWriter: number
  /** Asks the writers to repeat their last markers. */
  readonly lacksProgress: boolean
  /** True if the input has reached a memory limit while it waits. All processes then exchange progress sooner. */
  readonly isStalled: boolean
  /** True if the input has records that wait for another partition. Only for display. */
  readonly isWaiting?: boolean
}

export function encodeReport(report: InputReport): string {
  const { watermarkMs, readMs, agedMs, slowestWriter, isIdle, lacksProgress, isStalled } = report
  const flags =
    Number(isIdle) +
    2 * Number(lacksProgress) +
    4 * Number(isStalled) +
    (report.isWaiting === true ? 8 : 0)
  return `t=${encodeNumbers([watermarkMs, readMs, agedMs, slowestWriter, flags])}`
}

export function decodeReport(metadata: string): InputReport | undefined {
  const [watermarkMs = -1, readMs = -1, agedMs = -1, slowestWriter = -1, flags] = decodeNumbers(
    entryOf(metadata, 't='),
  )
  if (flags === undefined) return undefined
  const has = (flag: number): boolean => (flags & flag) !== 0
  const state = { isIdle: has(1), lacksProgress: has(2), isStalled: has(4), isWaiting: has(8) }
  return { watermarkMs, readMs, agedMs, slowestWriter, ...state }
}

/** Returns no entry if the committed offset alone describes the position. */
export function encodePosition(
  { end, firsts }: MergePosition,
  committed: number,
): readonly string[] {
  return end <= committed ? [] : [`s=${encodeNumbers([end, ...firsts.map((at) => end - at)])}`]
}

export function decodePosition(metadata: string): MergePosition {
  const [end = 0, ...distances] = decodeNumbers(entryOf(metadata, 's='))
  return { end, firsts: distances.map((distance) => end - distance) }
}

function encodeNumbers(numbers: readonly number[]): string {
  return numbers.map((number) => number.toString(36)).join(',')
}

/** Any client can commit metadata, so a malformed entry counts as absent. */
function decodeNumbers(text = ''): readonly number[] {
  const numbers = text.split(',').map((digits) => Number.parseInt(digits, 36))
  return numbers.every((number) => Number.isSafeInteger(number)) ? numbers : []
}
