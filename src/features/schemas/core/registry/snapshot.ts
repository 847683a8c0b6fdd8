/**
 * Backup and restore of the schema registry. A snapshot holds the registry's state as `_schemas` records and is stored
 * in a bucket. A restore plan adds those records to the registry of another cluster.
 *
 * Invariant: a plan never changes an existing version and never assigns an ID to a second schema.
 */
import { concatBytes, MalformedBytesError, textOf, utf8 } from '../../../../base/bytes.ts'
import {
  type JsonObject,
  parseObject,
  verifyChecksum,
  withChecksum,
} from '../../../../base/checksummed-json.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { offset } from '../../../../base/id.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { registryCodec, type RegistryRecord, type StoredVersion } from './records.ts'
import { checksumOf } from './registration.ts'
import { Registry } from './registry.ts'

export interface RegistrySnapshot {
  /** The leader epoch of `_schemas` when the snapshot was taken. */
  readonly leaderEpoch: number
  readonly records: readonly RegistryRecord[]
}

/** A snapshot of the committed state, taken on the leader of `_schemas`. */
export interface LeaderSnapshot extends RegistrySnapshot {
  /** The topic ID of `_schemas`. */
  readonly topicId: string
  /** Changes with every write and with every new leader. */
  readonly revision: string
}

export interface RestorePlan {
  /** The records to write. Empty if nothing is missing from the registry. */
  readonly records: readonly RegistryRecord[]
  readonly versionCount: number
  /** A description of each version that cannot be added. If there are any, nothing may be written. */
  readonly conflicts: readonly string[]
}

const format = 1
const incomplete = 'it is not a complete copy of a schema registry'
const newline = 0x0a
const blanks = utf8(' \t\r')

/**
 * Returns the records that reproduce this state when replayed. The last ID comes first, so that a partial replay cannot
 * cause an ID to be reused.
 */
export function recordsOf(registry: Registry): readonly RegistryRecord[] {
  const { id, life = '' } = registry.lastId()
  const ofSubject = (subject: string | undefined): readonly RegistryRecord[] => {
    const { mode, ...config } = registry.ownSettings(subject)
    return [
      ...(Object.keys(config).length > 0
        ? [{ type: 'config', subject, value: config } as const]
        : []),
      ...(mode === undefined ? [] : [{ type: 'mode', subject, value: mode } as const]),
    ]
  }
  return [
    { type: 'last-id', value: { id, life } },
    ...registry.retiredIds().map(([id, value]) => ({ type: 'retired-id', id, value }) as const),
    ...registry.subjectsWithSettings().flatMap(ofSubject),
    ...registry.allVersions().map((value) => {
      return { type: 'version', subject: value.subject, version: value.version, value } as const
    }),
  ]
}

/** Encodes a snapshot as JSON lines, because all schemas together can exceed the maximum length of a string. */
export function encodeRegistrySnapshot({ leaderEpoch, records }: RegistrySnapshot): Uint8Array {
  const lines = records.map((record) => {
    const { key, value } = registryCodec.encode(record)
    return { key: key && textOf(key), value: value && textOf(value) }
  })
  const head = { format, leaderEpoch, recordCount: records.length }
  const body = lines.map(encodeLine)
  return concatBytes([withChecksum(JSON.stringify(head), crcOf(body)), ...body])
}

/** Throws `MalformedBytesError`, also for a truncated snapshot. */
export function decodeRegistrySnapshot(bytes: Uint8Array): RegistrySnapshot {
  const [head = {}, ...lines] = linesOf(bytes)
  const { format: found, leaderEpoch, recordCount } = head
  rejectOtherFormat(head)
  if (found !== format || typeof leaderEpoch !== 'number' || recordCount !== lines.length)
    throw new MalformedBytesError(incomplete)
  verifyChecksum(head, crcOf(lines.map(encodeLine)))
  const records = lines.map(({ key, value }, index) => {
    const isText = typeof key === 'string' && typeof value === 'string'
    const record = isText ? registryCodec.decode({ key: utf8(key), value: utf8(value) }) : undefined
    if (record !== undefined && record.type !== 'left-out') return record
    throw new MalformedBytesError(`its line ${index + 2} is not a schema registry record`)
  })
  return { leaderEpoch, records }
}

/**
 * Returns the leader epoch of a stored snapshot, or -1 if it is corrupt, so that any leader replaces it. Throws
 * `MalformedBytesError` for the snapshot of a newer release, which must not be replaced.
 */
export function storedLeaderEpoch(bytes: Uint8Array): number {
  try {
    return decodeRegistrySnapshot(bytes).leaderEpoch
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    const end = bytes.indexOf(newline)
    rejectOtherFormat(parseObject(end < 0 ? bytes : bytes.subarray(0, end)) ?? {})
    return -1
  }
}

/**
 * Plans the records of a snapshot that are missing from `target`. `life` must be an incarnation that no cluster has, so
 * that the next ID skips those assigned after the snapshot was taken (`safeLastId`).
 */
export function planRestore(
  target: Registry,
  snapshot: RegistrySnapshot,
  life: string,
): RestorePlan {
  const source = new Registry()
  for (const record of snapshot.records) source.replay(record, offset(0))
  const missing = source.allVersions().filter((one) => !isKnown(target, one))
  const reused = source
    .retiredIds()
    .filter(([id, checksum]) => belongsToOtherSchema(target, id, checksum))
  const conflicts = [
    ...missing.flatMap((one) => conflictOf(target, one) ?? []),
    ...reused.map(([id]) => `ID ${id} of a deleted schema belongs to a different schema here`),
  ]
  const added = new Set(missing)
  const isEmpty = target.ids().length === 0
  const isMissing = (record: RegistryRecord): boolean => {
    if (record.type === 'version') return record.value !== undefined && added.has(record.value)
    if (record.type === 'retired-id') return target.retired(record.id) === undefined
    if (record.type !== 'config' && record.type !== 'mode') return false
    // Keep the configs and modes that the target already uses.
    const { subject } = record
    return isEmpty || (subject !== undefined && target.versionsOf(subject).length === 0)
  }
  const id = Math.max(target.lastId().id, source.lastId().id)
  if (missing.length === 0 && id === target.lastId().id)
    return { records: [], versionCount: 0, conflicts }
  const first = { type: 'last-id', value: { id, life } } as const
  const records = [first, ...snapshot.records.filter(isMissing)]
  return { records, versionCount: missing.length, conflicts }
}

/** Whether the registry has this version, or has permanently deleted its schema. */
function isKnown(target: Registry, { subject, version, id, schema }: StoredVersion): boolean {
  const own = target.version(subject, version)
  if (own?.id === id) return checksumOf(own.schema) === checksumOf(schema)
  return target.retired(id) === checksumOf(schema)
}

function conflictOf(
  target: Registry,
  { subject, version, id, schema }: StoredVersion,
): string | undefined {
  if (belongsToOtherSchema(target, id, checksumOf(schema)))
    return `ID ${id} of ${quoted(subject)} belongs to a different schema here`
  if (target.version(subject, version) === undefined) return undefined
  return `version ${version} of ${quoted(subject)} has an ID other than ${id} here`
}

function belongsToOtherSchema(target: Registry, id: number, checksum: number): boolean {
  const checksums = [target.retired(id), ...target.withId(id).map((one) => checksumOf(one.schema))]
  return checksums.some((one) => one !== undefined && one !== checksum)
}

function rejectOtherFormat({ format: found }: JsonObject): void {
  if (typeof found === 'number' && found !== format)
    throw new MalformedBytesError(`it has format ${found}, and this version reads format ${format}`)
}

function encodeLine(line: JsonObject): Uint8Array {
  return utf8(`${JSON.stringify(line)}\n`)
}

function crcOf(lines: readonly Uint8Array[]): number {
  return lines.reduce((crc, line) => crc32c(line, crc), 0)
}

/** Blank lines are skipped, and the last line needs no newline. */
function linesOf(bytes: Uint8Array): readonly JsonObject[] {
  const lines: JsonObject[] = []
  for (let at = 0, number = 1; at < bytes.length; number++) {
    const found = bytes.indexOf(newline, at)
    const text = bytes.subarray(at, found < 0 ? bytes.length : found)
    at += text.length + 1
    if (text.every((byte) => blanks.includes(byte))) continue
    const line = parseObject(text)
    if (line === undefined)
      throw new MalformedBytesError(found < 0 ? incomplete : `its line ${number} is not JSON`)
    lines.push(line)
  }
  return lines
}
