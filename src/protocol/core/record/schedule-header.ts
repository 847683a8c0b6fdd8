/** The header that comes first in a record of `__scheduled`, and specifies where and when the record is delivered. */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts'
import { type RecordHeader } from './batch-writer.ts'

/** When a record is due: `ms` since the Unix epoch (`at`), or `ms` after the broker received it (`delay`). */
export interface Due {
  readonly kind: 'at' | 'delay'
  readonly ms: number
  /** The record has an explicit timestamp. Otherwise it is stamped with its delivery time. */
  readonly keepsTimestamp: boolean
  readonly deduplication?: Deduplication
}

/** An ID chosen by the sender, and what happens to a pending record of the same topic that has it. */
export interface Deduplication {
  readonly id: string
  readonly ifPending: 'keep' | 'replace'
  /** With `keep`: the ID stays taken for this long after the send, even once the record is delivered. */
  readonly windowMs?: number | undefined
  /** With `replace`: the record is due at most this long after the first of those that it replaces. */
  readonly debounceMsMax?: number | undefined
  /**
   * The ID applies to all priority levels of a job queue. With `unique`, it is taken until its job has finished. With
   * `alias`, the record is not delivered, and makes the ID lead to the job that its value names.
   */
  readonly scope?: 'queue' | 'unique' | 'alias' | undefined
}

/** The destination and due time of a scheduled record. */
export interface ScheduleSpec extends Due {
  readonly topic: string
  readonly partition: number
  /**
   * The metadata offset at which the producer saw the topic. A broker whose metadata is older returns a retriable
   * error.
   */
  readonly metadataOffset: number
}

const scheduleHeaderName = 'later'
/** Each layout of the header has its own name. This one has a deduplication ID. */
const deduplicationHeaderName = 'later-id'
/** With a deduplication window or a maximum wait. */
const timedHeaderName = 'later-id-timed'
/** With a `scope`. */
const jobHeaderName = 'later-id-job'
/** An alias has its own name, so that a broker that would deliver it rejects it. */
const aliasHeaderName = 'later-alias'

/** Encodes the header that must come first in a scheduled record. */
export function encodeScheduleHeader(spec: ScheduleSpec): RecordHeader {
  const { deduplication } = spec
  const flags =
    (spec.kind === 'delay' ? 1 : 0) |
    (spec.keepsTimestamp ? 2 : 0) |
    (deduplication?.ifPending === 'replace' ? 4 : 0) |
    (deduplication?.scope === 'unique' ? 8 : 0)
  const writer = new ByteWriter(64).uint8(flags).int64(spec.ms).text(spec.topic)
  writer.varint(spec.partition).varint(spec.metadataOffset)
  if (deduplication === undefined) return { name: scheduleHeaderName, value: writer.finish() }
  writer.text(deduplication.id)
  if (deduplication.scope === 'alias') return { name: aliasHeaderName, value: writer.finish() }
  const durationMs = deduplication.windowMs ?? deduplication.debounceMsMax
  if (deduplication.scope !== undefined)
    return { name: jobHeaderName, value: writer.int64(durationMs ?? 0).finish() }
  if (durationMs === undefined) return { name: deduplicationHeaderName, value: writer.finish() }
  return { name: timedHeaderName, value: writer.int64(durationMs).finish() }
}

/**
 * Decodes a record's first header. Returns undefined if it is not a schedule header, and throws `MalformedBytesError`
 * if it is malformed.
 */
export function decodeScheduleHeader(header: RecordHeader | undefined): ScheduleSpec | undefined {
  if (header?.value === undefined) return undefined
  const isJob = header.name === jobHeaderName
  const isTimed = isJob || header.name === timedHeaderName
  const isAlias = header.name === aliasHeaderName
  const hasId = isTimed || isAlias || header.name === deduplicationHeaderName
  if (!hasId && header.name !== scheduleHeaderName) return undefined
  const reader = new ByteReader(header.value)
  const flags = reader.uint8()
  const readDeduplication = (): Deduplication => {
    const [id, ms] = [reader.text(), isTimed ? reader.int64() : undefined]
    if (isAlias) return { id, ifPending: 'keep', scope: 'alias' }
    const durationMs = isJob && ms === 0 ? undefined : ms
    const scoped = isJob && ({ scope: (flags & 8) === 0 ? 'queue' : 'unique' } as const)
    return (flags & 4) === 0
      ? { id, ifPending: 'keep', windowMs: durationMs, ...scoped }
      : { id, ifPending: 'replace', debounceMsMax: durationMs, ...scoped }
  }
  return {
    kind: (flags & 1) === 0 ? 'at' : 'delay',
    keepsTimestamp: (flags & 2) !== 0,
    ms: reader.int64(),
    topic: reader.text(),
    partition: reader.varint(),
    metadataOffset: reader.varint(),
    ...(hasId && { deduplication: readDeduplication() }),
  }
}
