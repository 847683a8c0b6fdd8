/**
 * A series is the directory with the restore points of one cluster. This file defines its keys and its head, and
 * decides which restore points and objects expire.
 *
 *   CLUSTER/backups/SERIES/head.json                  lists the restore points; updated with conditional writes
 *   CLUSTER/backups/SERIES/points/NAME.point          topics, partitions and cluster metadata
 *   CLUSTER/backups/SERIES/points/NAME.partial        the same for a partial restore point; older releases ignore it
 *   CLUSTER/backups/SERIES/points/NAME.groups         the committed offsets and share states that one broker read
 *   CLUSTER/backups/SERIES/TOPIC/PARTITION/NAME.KIND  manifests, pages and records, as in tiered storage
 *
 * Everything but the head is written once, under a name that begins with the sequence of its restore point.
 *
 * Invariant: restore point N references only objects with sequence N, and objects that restore point N - 1 references.
 * For a topic that N - 1 lacks, they are those of the restore point that N - 1 names as the last one with that topic.
 */
import { assert } from '../../../../base/assert.ts'
import { MalformedBytesError, utf8 } from '../../../../base/bytes.ts'
import { parseObject } from '../../../../base/checksummed-json.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { list, shape, text } from '../../../../protocol/core/api/shape.ts'
import { decodeDocument, encodeDocument } from './json-codec.ts'

export interface SeriesLocation {
  readonly clusterId: string
  readonly seriesId: string
}

/** A restore point as the head lists it. */
export interface PointEntry {
  readonly name: string
  readonly sequence: number
  /** The wall-clock time at which the cut began. */
  readonly atMs: number
  readonly isPartial: boolean
}

export type DocumentKind = 'point' | 'partial' | 'groups'

export const headName = 'head.json'
export const pointsDirectory = 'points/'

const pointCountMax = 10_000
const head = shape({ points: list(text) })
const objectPattern = /^(\d{10})-[\w-]+\.(?:point|partial|groups|manifest|page|records)$/
const documentPattern = /^(\d{10})-(\d+)-([\da-f]+)-[\w-]{22}\.(point|partial|groups)$/

export function backupsPrefix(clusterId: string): string {
  return `${clusterId}/backups/`
}

export function seriesPrefix({ clusterId, seriesId }: SeriesLocation): string {
  return `${backupsPrefix(clusterId)}${seriesId}/`
}

/** Returns a name for an object in a partition's directory. */
export function copyName(
  kind: 'manifest' | 'page' | 'records',
  { sequence, uuid }: { readonly sequence: number; readonly uuid: string },
): string {
  return `${String(sequence).padStart(10, '0')}-${uuid}.${kind}`
}

/** A document's name has its time and checksum, so that a listing can replace a lost head. */
export function documentName(
  kind: DocumentKind,
  bytes: Uint8Array,
  { sequence, atMs, uuid }: Pick<PointEntry, 'sequence' | 'atMs'> & { readonly uuid: string },
): string {
  const time = Math.max(0, Math.floor(atMs))
  return `${String(sequence).padStart(10, '0')}-${time}-${checksumOf(bytes)}-${uuid}.${kind}`
}

/**
 * Returns the bytes of a document if they have the checksum in its name, as they are or without added whitespace.
 * Otherwise throws `MalformedBytesError`.
 */
export function checkedDocument(name: string, bytes: Uint8Array): Uint8Array {
  const expected = documentPattern.exec(name)?.[3]
  if (expected === checksumOf(bytes)) return bytes
  const compact = utf8(`${JSON.stringify(parseObject(bytes) ?? {})}\n`)
  if (expected === checksumOf(compact)) return compact
  throw new MalformedBytesError('it has a wrong checksum')
}

/** Returns undefined for any name but that of a restore point's document. */
export function pointEntryOf(name: string): PointEntry | undefined {
  const [, sequence, atMs, , kind] = documentPattern.exec(name) ?? []
  if (kind !== 'point' && kind !== 'partial') return undefined
  return { name, sequence: Number(sequence), atMs: Number(atMs), isPartial: kind === 'partial' }
}

/** Returns the sequence in an object's name, or undefined if the name is not one of a series. */
export function sequenceOf(name: string): number | undefined {
  const sequence = objectPattern.exec(name)?.[1]
  return sequence === undefined ? undefined : Number(sequence)
}

export function encodeHead(points: readonly PointEntry[]): Uint8Array {
  return encodeDocument({ points: points.map(({ name }) => name) })
}

/** Returns the restore points, oldest first. Throws `MalformedBytesError`. */
export function decodeHead(bytes: Uint8Array): readonly PointEntry[] {
  const names = decodeDocument(head, bytes).points
  const points = names.flatMap((name) => pointEntryOf(name) ?? [])
  if (points.length === names.length && isAscending(points)) return points
  throw new MalformedBytesError('its list of restore points is invalid')
}

export function nextSequence(points: readonly PointEntry[]): number {
  return (points.at(-1)?.sequence ?? 0) + 1
}

/** Appends a restore point, and removes the oldest ones up to the first that was taken at or after `keepFromMs`. */
export function withPoint(
  points: readonly PointEntry[],
  added: PointEntry,
  keepFromMs: number,
): readonly PointEntry[] {
  assert(added.sequence === nextSequence(points), 'restore points are numbered consecutively')
  const first = points.findIndex(({ atMs }) => atMs >= keepFromMs)
  return [...(first < 0 ? [] : points.slice(first)), added].slice(-pointCountMax)
}

/**
 * Adds to `retained`, the result of `withPoint`, the expired restore points that must stay: the last complete one, and
 * those in `lastPoints`, which have the topics that the oldest retained one lacks.
 */
export function withNeededPoints(
  points: readonly PointEntry[],
  retained: readonly PointEntry[],
  lastPoints: ReadonlySet<string>,
): readonly PointEntry[] {
  const complete = [...points, ...retained].findLast(({ isPartial }) => !isPartial)
  const expired = points.filter(({ sequence }) => sequence < (retained[0]?.sequence ?? 0))
  return [...expired.filter((one) => one === complete || lastPoints.has(one.name)), ...retained]
}

/** Asserts that `decodeHead` will accept the next head, and that expiry has left a complete restore point in it. */
export function assertNextHead(points: readonly PointEntry[], next: readonly PointEntry[]): void {
  const isComplete = ({ isPartial }: PointEntry): boolean => !isPartial
  assert(isAscending(next), 'the restore points of a head are out of order')
  assert(nextSequence(next) === nextSequence(points) + 1, 'a head does not add one restore point')
  assert(
    next.some(isComplete) || !points.some(isComplete),
    'the last complete restore point expires',
  )
}

/** The newest restore points, as far back as none is missing between them. */
export function consecutivePoints(points: readonly PointEntry[]): readonly PointEntry[] {
  const next = nextSequence(points)
  return points.filter(({ sequence }, at) => sequence === next - (points.length - at))
}

/**
 * Whether an object may be deleted. `oldest` is one of the `consecutivePoints` of any head that also lists the last
 * restore points of its missing topics, with the names that it and the head's older restore points reference in the
 * object's directory. By the invariant, no later restore point references such an object.
 */
export function isExpired(
  name: string,
  oldest: { readonly sequence: number; readonly names: ReadonlySet<string> },
): boolean {
  return (sequenceOf(name) ?? Infinity) <= oldest.sequence && !oldest.names.has(name)
}

function isAscending(points: readonly PointEntry[]): boolean {
  return points.every(({ sequence }, at) => sequence > (points[at - 1]?.sequence ?? 0))
}

function checksumOf(bytes: Uint8Array): string {
  return (crc32c(bytes) >>> 0).toString(16)
}
