/**
 * Broker-side schema validation (`sluice.schema.validation`). Checks the schema ID of each record in a batch that the
 * `LogValidator` has decoded, without decoding payloads, and yields to the event loop periodically. A subject's IDs are
 * cached briefly. An unknown ID always triggers a lookup, so a schema is accepted as soon as it is registered.
 */
import { RecentMap } from '../../../base/recent-map.ts'
import {
  isRetriable,
  type Outcome,
  reject,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import { type SubjectVersion } from '../core/api/schemas.ts'
import { validationKeys } from '../settings.ts'
import { type TopicConfig } from '../../../config/settings/topic-settings.ts'
import { RecordCursor } from '../../../protocol/core/record/batch-reader.ts'
import { type BatchRejection, rejectBatch } from '../../../protocol/core/record/batch-validator.ts'
import { schemaIdAt, subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { type Clock } from '../../../ports/clock.ts'
import { sleep } from '../../../runtime/sleep.ts'

type Side = 'key' | 'value'

/** A batch whose records are already known to be well-formed. */
export interface BatchToValidate {
  readonly topic: string
  readonly config: TopicConfig
  readonly bytes: Uint8Array
  readonly at: number
  /** The batch's records, decompressed. */
  readonly plain: Uint8Array
  readonly deadlineAtMs: number
}

type VersionsOf = (
  subject: string,
  deadlineAtMs: number,
) => Promise<Outcome<{ readonly versions: readonly SubjectVersion[] }>>

/** The code is NOT_READY while the registry is unavailable, so that producers retry the batch. */
export type SchemaRejection = Rejection & Pick<BatchRejection, 'wrongRecords'>

interface CachedIds {
  readonly ids: ReadonlySet<number | undefined>
  readonly atMs: number
}

/**
 * How long a subject's IDs are cached. While the registry is available, a deleted version is rejected after at most
 * this time.
 */
const cacheTtlMs = 10_000
/**
 * How long a batch waits for the registry. After that it is accepted if its IDs are all cached, and otherwise gets a
 * retriable error.
 */
const lookupTimeoutMs = 1000
const subjectCountMax = 10_000
const recordsPerTurn = 10_000
const reportedCountMax = 1000

export class SchemaValidation {
  readonly #clock: Clock
  readonly #versionsOf: VersionsOf
  readonly #cache = new RecentMap<string, CachedIds>(subjectCountMax)

  constructor(clock: Clock, versionsOf: VersionsOf) {
    this.#clock = clock
    this.#versionsOf = versionsOf
  }

  /** Returns the error if the topic rejects the batch, otherwise undefined. */
  async validate(batch: BatchToValidate): Promise<SchemaRejection | undefined> {
    for (const side of ['key', 'value'] as const) {
      const rejection = batch.config[validationKeys[side]]
        ? await this.#validateSide(batch, side)
        : undefined
      if (rejection !== undefined) return rejection
    }
    return undefined
  }

  async #validateSide(batch: BatchToValidate, side: Side): Promise<SchemaRejection | undefined> {
    const subject = subjectOf(batch.topic, side)
    const cached = this.#cache.get(subject)
    const unknownIds = await this.#findUnknownIds(batch, side, cached?.ids ?? new Set())
    const nowMs = this.#clock.nowMs()
    if (unknownIds.size === 0 && (cached === undefined || nowMs - cached.atMs < cacheTtlMs))
      return undefined
    const lookup = await this.#versionsOf(
      subject,
      Math.min(batch.deadlineAtMs, nowMs + lookupTimeoutMs),
    )
    const setting = validationKeys[side]
    if (!lookup.ok && isRetriable(lookup.code)) {
      if (cached === undefined || unknownIds.size > 0)
        return reject(
          'NOT_READY',
          `cannot be validated until the schemas of ${subject} are available (${setting}): ${lookup.message}`,
        )
      this.#cache.set(subject, { ...cached, atMs: nowMs })
      return undefined
    }
    const ids = new Set(lookup.ok ? lookup.value.versions.map(({ id }) => id) : [])
    this.#cache.set(subject, { ids, atMs: nowMs })
    const invalid = await this.#findUnknownIds(batch, side, ids)
    const [first] = invalid
    if (first === undefined) return undefined
    const [index, id] = first
    const what = id === undefined ? 'without a schema ID' : `with schema ID ${id}`
    const rule = `the topic accepts only schemas of the subject ${subject} (${setting})`
    const message = `has a ${side} ${what} in record ${index}, but ${rule}${lookup.ok ? '' : `. ${lookup.message}`}`
    return { ...rejectBatch('INVALID_RECORD', message), wrongRecords: [...invalid.keys()] }
  }

  /** Finds the first records whose schema IDs are not in `ids`, keyed by their index in the batch. */
  async #findUnknownIds(
    { bytes, at, plain }: BatchToValidate,
    side: Side,
    ids: CachedIds['ids'],
  ): Promise<ReadonlyMap<number, number | undefined>> {
    const unknownIds = new Map<number, number | undefined>()
    const cursor = new RecordCursor().openInflated(bytes, at, plain)
    const isKey = side === 'key'
    for (let index = 0; unknownIds.size < reportedCountMax && cursor.next(); index++) {
      const length = isKey ? cursor.keyBytes : cursor.valueBytes
      const id = schemaIdAt(plain, isKey ? cursor.keyAt : cursor.valueAt, length)
      if (length >= 0 && !ids.has(id)) unknownIds.set(index, id)
      if (index % recordsPerTurn === recordsPerTurn - 1) await sleep(this.#clock, 0)
    }
    return unknownIds
  }
}
