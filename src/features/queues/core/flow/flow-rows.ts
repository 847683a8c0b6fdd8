/**
 * The rows in which `__scheduled` stores flows, with their keys and their encoding. The log and the index hold the same
 * rows. Their field names are a stored format (`README.md`).
 */
import { setInt32, uint32At } from '../../../../base/big-endian.ts'
import { textOf, writeUtf8 } from '../../../../base/bytes.ts'
import { crc32c, portableCrc32c } from '../../../../base/crc32c.ts'
import { type TicketPosition } from '../api/flows.ts'
import { type Sender } from '../schedule/entry.ts'
import { keyTypes } from '../schedule/records.ts'

/** The jobs that one call has added. They are numbered level by level, so the children of a job are adjacent. */
export interface GroupRow extends Sender {
  /** The group of the flow's root. */
  readonly flow: string
  jobCount: number
  /** The queues of the group or, for a root, of the whole flow. */
  queues: readonly string[]
  /** The queues of the group's own jobs as they were then, in the form of `listedQueue`. */
  incarnations?: readonly string[] | undefined
  /** The jobs of the whole flow, in the group of its root, until the flow ends. */
  flowJobCount?: number | undefined
  /** Set until the group is sealed. */
  staging?: Staging | undefined
  /** The wall-clock time of its `x` row. */
  expiresAtMs?: number | undefined
  isDeleting?: true
}

/** How far the parts of a group have got. */
export interface Staging {
  /** The jobs of the top level. */
  readonly topCount: number
  /** The parent of the last job, or -1. */
  readonly lastParent: number
  readonly depth: number
  /** The index of the first job of the deepest level. */
  readonly levelFirst: number
}

/** The children of one step of a job. */
export interface Wait {
  readonly group: string
  first: number
  count: number
}

/**
 * A `new` job has not been visited by its parent yet. A `ready` one gets its ticket in a later round. A `suspending` one
 * has added children, and its ticket may still be in its queue.
 */
export type RowState =
  | 'new'
  | 'waiting'
  | 'ready'
  | 'queued'
  | 'suspending'
  | 'completed'
  | 'dead'
  | 'cancelled'

export interface JobRow {
  readonly topic: string
  readonly parent: string | undefined
  readonly isOptional: true | undefined
  state: RowState
  /** The number of its latest ticket. */
  run: number
  /** Applies to its first ticket. */
  delay: { readonly kind: 'at' | 'delay'; readonly ms: number } | undefined
  /** Where its latest ticket was delivered. */
  position: TicketPosition | undefined
  /** When a delayed ticket is due, or when the job ended. */
  atMs: number | undefined
  waits: readonly Wait[] | undefined
  /** Set from the start of its last step until the job gets a ticket. */
  children: ChildrenState | undefined
  /** How it ended. */
  end: JobEnd | undefined
  /** Replaces the group's, once the job is retried in a queue that was created again. */
  incarnation?: string | undefined
  /** Another job has taken its `uniqueId`, so it cannot be retried. */
  isSuperseded?: true | undefined
  /** The result. */
  bytes: Uint8Array | undefined
}

export interface ChildrenState {
  /** Those that are neither completed, nor optional and failed. */
  undoneCount: number
  /** The required ones that are dead or cancelled. */
  failedCount: number
  /** Those of the failed ones that are dead and have unfinished descendants. Absent if there are none. */
  unfinishedDeadCount?: number | undefined
  /** The descendant whose failure was the last to arrive. */
  cause?: string | undefined
  /** The next child to visit. What a visit does depends on the parent's state at that time. */
  cursor?: number | undefined
  /** The visits restart the failed children. */
  isRetrying?: true | undefined
}

export interface JobEnd {
  readonly attempts?: number | undefined
  readonly error?: string | undefined
  /** JSON. */
  readonly progress?: string | undefined
  readonly resultError?: string | undefined
  readonly cancelledIn?: 'waiting-children' | 'scheduled' | 'queued' | 'dead' | undefined
  readonly releasesWindow?: boolean | undefined
}

/** A ticket that its partition leader must discard. */
export interface DiscardRow extends TicketPosition {
  readonly topic: string
  /** The suspending job, which waits for the outcome. Absent for a cancellation, or a stale ticket. */
  readonly ref?: string
}

/** The tickets of one delivery batch that may still be in their queue. The position is that of the first. */
export interface WatchRow extends TicketPosition {
  readonly topic: string
  /** The offset and the job of each. */
  readonly tickets: readonly (readonly [number, string])[]
}

/** The states in which only its flow knows a job, because it has no ticket. */
export type ListedState = 'waiting' | 'dead' | 'cancelled'

export type QueueCountsRow = Partial<Record<ListedState, number>>

/** The value of each kind of row, by the letter of its key. */
export interface Rows {
  readonly g: GroupRow
  readonly j: JobRow
  readonly b: { readonly bytes: Uint8Array }
  readonly l: object
  readonly c: QueueCountsRow
  readonly p: { count: number }
  readonly q: { count: number }
  readonly t: object
  readonly d: DiscardRow
  readonly w: WatchRow
  readonly x: object
}
export type RowKind = keyof Rows

/** Reads committed rows. */
export interface RowSource {
  readonly get: <Kind extends RowKind>(kind: Kind, name: string) => Rows[Kind] | undefined
}

/**
 * Keys and values live only until their round is appended. A separate buffer for each would cost more than encoding it,
 * so they share larger ones.
 */
const slabBytes = 64 * 1024
/** The most bytes that UTF-8 needs for one UTF-16 code unit. */
const unitBytesMax = 3
/** Below this, a view for `crc32c` costs more than it saves. */
const nativeCrcBytes = 512
let slab = new Uint8Array(0)
let slabAt = 0

/** Encodes a text between two gaps, which the caller fills. */
function allocateAround(text: string, beforeBytes: number, afterBytes: number): Uint8Array {
  const bytesMax = beforeBytes + text.length * unitBytesMax + afterBytes
  if (slabAt + bytesMax > slab.length)
    [slab, slabAt] = [new Uint8Array(Math.max(slabBytes, bytesMax)), 0]
  const from = slabAt
  const at = writeUtf8(slab, from + beforeBytes, text)
  slabAt = at + afterBytes
  return slab.subarray(from, slabAt)
}

export function rowKey(kind: RowKind, name: string): Uint8Array {
  const key = allocateAround(name, 2, 0)
  key[0] = keyTypes.flow
  key[1] = kind.charCodeAt(0)
  return key
}

export function isRowOf(kind: RowKind, key: Uint8Array): boolean {
  return key[1] === kind.charCodeAt(0)
}

export function rowNameOf(key: Uint8Array): string {
  return textOf(key.subarray(2))
}

export function listName(queue: string, state: ListedState, ref = ''): string {
  return `${queue} ${state} ${ref}`
}

/** Names that end like this sort by offset within a partition. */
export function positionName({ topicId, partition, offset }: TicketPosition): string {
  return `${topicId} ${partition} ${sortable(offset)}`
}

export function expiryName(atMs: number, group: string): string {
  return `${sortable(atMs)} ${group}`
}

export function expiryTimeOf(name: string): number {
  return Number.parseInt(name, 16)
}

/** The ref or the group with which the name of an `l`, `t` or `x` row ends. */
export function lastPartOf(name: string): string {
  return name.slice(name.lastIndexOf(' ') + 1)
}

function sortable(value: number): string {
  return value.toString(16).padStart(14, '0')
}

export function encodeRow(row: object & { readonly bytes?: Uint8Array | undefined }): Uint8Array {
  const { bytes } = row
  const json = JSON.stringify(bytes === undefined ? row : { ...row, bytes: undefined })
  const value = allocateAround(json, 4, (bytes?.length ?? 0) + 4)
  const end = value.length - 4
  const jsonEnd = end - (bytes?.length ?? 0)
  setInt32(value, 0, jsonEnd - 4)
  if (bytes !== undefined) value.set(bytes, jsonEnd)
  setInt32(
    value,
    end,
    end < nativeCrcBytes ? portableCrc32c(value, 0, 0, end) : crc32c(value.subarray(0, end)),
  )
  return value
}

/** The caller must have verified the CRC. `bytes` is a view of `value`. */
export function decodeRow<Kind extends RowKind>(_kind: Kind, value: Uint8Array): Rows[Kind] {
  const jsonEnd = 4 + uint32At(value, 0)
  const row = JSON.parse(textOf(value.subarray(4, jsonEnd))) as Rows[Kind] // decoder
  return jsonEnd === value.length - 4 ? row : { ...row, bytes: value.subarray(jsonEnd, -4) }
}
