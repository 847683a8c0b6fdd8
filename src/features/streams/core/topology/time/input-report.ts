/**
 * The event-time entries in the metadata of a committed input offset (`offset-metadata.ts`). A task resumes from them,
 * other processes follow them, and tools display them. Older versions ignore them. Numbers are in base 36.
 *
 * - `t=WATERMARK,READ,AGED,WRITER,FLAGS[,REACHED]`: an `InputReport`. `t1=`, `t2=` and so on are those of secondary times.
 * - `i=`: says which time each of those reports belongs to (`topic-time.ts`).
 * - `s=END,BACK,BACK...`: a `MergePosition`, with each writer's offset as its distance from `END`.
 * - `w=STAMP,WRITER,OFFSET`: its `cut`.
 * - `c=STAMP,OFFSET`: its `ties`. Without `w=`, all lower stamps have been processed too.
 * - `m=1`: markers may follow the offset.
 * - `pHASH=WATERMARK,THROUGH`: the task's `Progress` in writing the intermediate topic whose name has this hash.
 */
import { entryOf, hashOf } from '../offset-metadata.ts'
import { type Progress } from './progress-header.ts'
import { type SourceState } from './source-watermark.ts'
import { type MergePosition } from './writer-merge.ts'

export const markersEntry = 'm=1'

export function mayPrecedeMarkers(metadata: string): boolean {
  return entryOf(metadata, markersEntry) !== undefined
}

/** The event time of one input partition. The fields of `SourceState` matter only for a user's topic. */
export interface InputReport extends SourceState {
  readonly watermarkMs: number
  /** For a repartition topic, the writer that holds the watermark back. Otherwise -1. */
  readonly slowestWriter: number
  /** For an intermediate topic, the writers' time up to which all of their records have been read. */
  readonly reachedMs?: number | undefined
  /** Asks the writers to repeat their last markers. */
  readonly lacksProgress: boolean
  /** True if the input has reached a memory limit while it waits. All processes then exchange progress sooner. */
  readonly isStalled: boolean
  /** True if the input is its task's only one, and has unprocessed records. It is not committed. */
  readonly hasBacklog?: boolean
  /** True if the input has records that wait for another partition. Only for display. */
  readonly isWaiting?: boolean
}

export function encodeReport(report: InputReport, timeNumber: number): string {
  const { watermarkMs, readMs, agedMs, slowestWriter, isIdle, lacksProgress, isStalled } = report
  const flags =
    Number(isIdle) +
    2 * Number(lacksProgress) +
    4 * Number(isStalled) +
    (report.isWaiting === true ? 8 : 0)
  const reached = report.reachedMs === undefined ? [] : [report.reachedMs]
  return (
    reportPrefix(timeNumber) +
    encodeNumbers([watermarkMs, readMs, agedMs, slowestWriter, flags, ...reached])
  )
}

export function decodeReport(metadata: string, timeNumber = 0): InputReport | undefined {
  const [watermarkMs = -1, readMs = -1, agedMs = -1, slowestWriter = -1, flags, reachedMs] =
    decodeNumbers(entryOf(metadata, reportPrefix(timeNumber)))
  if (flags === undefined) return undefined
  const has = (flag: number): boolean => (flags & flag) !== 0
  const state = { isIdle: has(1), lacksProgress: has(2), isStalled: has(4), isWaiting: has(8) }
  return { watermarkMs, readMs, agedMs, slowestWriter, reachedMs, ...state }
}

function reportPrefix(timeNumber: number): string {
  return timeNumber === 0 ? 't=' : `t${timeNumber}=`
}

/** Returns no entry if the committed offset alone describes the position. */
export function encodePosition(
  { end, firsts, cut, ties }: MergePosition,
  committed: number,
): readonly string[] {
  if (end <= committed) return []
  const entries = [`s=${encodeNumbers([end, ...firsts.map((at) => end - at)])}`]
  if (cut !== undefined) entries.push(`w=${encodeNumbers([cut.stampMs, cut.writer, cut.offset])}`)
  if (ties !== undefined) entries.push(`c=${encodeNumbers([ties.stampMs, ties.offset])}`)
  return entries
}

export function decodePosition(metadata: string): MergePosition {
  const [end = 0, ...distances] = decodeNumbers(entryOf(metadata, 's='))
  const [tiedMs, tiedOffset = 0] = decodeNumbers(entryOf(metadata, 'c='))
  const [stampMs = tiedMs, writer = 0, offset = 0] = decodeNumbers(entryOf(metadata, 'w='))
  return {
    end,
    firsts: distances.map((distance) => end - distance),
    cut: stampMs === undefined ? undefined : { stampMs, writer, offset },
    ties: tiedMs === undefined ? undefined : { stampMs: tiedMs, offset: tiedOffset },
  }
}

export function encodeProgress(topic: string, { watermarkMs, throughMs }: Progress): string {
  return `p${hashOf(topic)}=${encodeNumbers([watermarkMs, throughMs])}`
}

export function decodeProgress(topic: string, metadata: string): Progress {
  const [watermarkMs = -1, throughMs = -1] = decodeNumbers(entryOf(metadata, `p${hashOf(topic)}=`))
  return { watermarkMs, throughMs }
}

function encodeNumbers(numbers: readonly number[]): string {
  return numbers.map((number) => number.toString(36)).join(',')
}

/** Any client can commit metadata, so a malformed entry counts as absent. */
function decodeNumbers(text = ''): readonly number[] {
  const numbers = text.split(',').map((digits) => Number.parseInt(digits, 36))
  return numbers.every((number) => Number.isSafeInteger(number)) ? numbers : []
}
