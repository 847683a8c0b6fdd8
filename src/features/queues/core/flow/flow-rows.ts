/**
 * The rows in which `__scheduled` stores flows, with their keys and their encoding. The log and the index hold the same
 * rows. Their field names are a stored format (`README.md`).
 */
import { setInt32, uint32At } from '../../../../base/big-endian.ts'
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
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
  /** The result. */
  bytes: Uint8Array | undefined
}

export interface ChildrenState {
  /** Those that are neither completed, nor optional and failed. */
  undoneCount: number
  /** The required ones that are dead or cancelled. */
  failedCount: number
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
}

/** A ticket that its partition leader must discard. */
export interface DiscardRow extends TicketPosition {
  readonly topic: string
  /** The suspending job, which waits for the outcome. Absent for a cancellation. */
  readonly ref?: string
}

/** The tickets of one delivery batch that may still be in their queue. The position is that of the first. */
export interface WatchRow extends TicketPosition {
  readonly topic: string
  /** The offset and the job of each. */
  readonly tickets: readonly (readonly [number, string])[]
}

export interface QueueCountsRow {
  waiting: number
  dead: number
}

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

const keyStart = String.fromCharCode(keyTypes.flow)

export function rowKey(kind: RowKind, name: string): Uint8Array {
  return utf8(keyStart + kind + name)
}

export function rowNameOf(key: Uint8Array): string {
  return textOf(key.subarray(2))
}

export function listName(queue: string, state: keyof QueueCountsRow, ref = ''): string {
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
  const json = utf8(JSON.stringify(bytes === undefined ? row : { ...row, bytes: undefined }))
  const end = 4 + json.length + (bytes?.length ?? 0)
  const value = new Uint8Array(end + 4)
  setInt32(value, 0, json.length)
  value.set(json, 4)
  if (bytes !== undefined) value.set(bytes, 4 + json.length)
  setInt32(value, end, crc32c(value.subarray(0, end)))
  return value
}

/** The caller must have verified the CRC. `bytes` is a view of `value`. */
export function decodeRow<Kind extends RowKind>(_kind: Kind, value: Uint8Array): Rows[Kind] {
  const jsonEnd = 4 + uint32At(value, 0)
  const row = JSON.parse(textOf(value.subarray(4, jsonEnd))) as Rows[Kind] // decoder
  return jsonEnd === value.length - 4 ? row : { ...row, bytes: value.subarray(jsonEnd, -4) }
}
