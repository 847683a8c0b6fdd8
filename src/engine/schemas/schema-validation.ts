/**
 * `sluice.schema.validation`: looks at the id in each record of a batch that the repacker has opened. No record is decoded,
 * and the event loop gets a turn after each slice of them. The ids of a subject are remembered for a while; an id that is
 * not among them is always asked for, so a schema counts as soon as it is registered.
 */
import { RecentMap } from '../../base/recent-map.ts'
import { isRetriable, type Outcome, refuse, type Refusal } from '../../core/api/error-code.ts'
import { type SubjectVersion } from '../../core/api/schemas.ts'
import { validationKeys } from '../../core/config/schema-settings.ts'
import { type TopicConfig } from '../../core/config/topic-settings.ts'
import { RecordCursor } from '../../core/record/batch-reader.ts'
import { type ClaimRefusal, refuseClaim } from '../../core/record/validate.ts'
import { schemaIdAt, subjectOf } from '../../core/schema/framing.ts'
import { type Clock } from '../ports/clock.ts'
import { sleep } from '../runtime/sleep.ts'

type Side = 'key' | 'value'

/** A batch whose records are known to be sound. */
export interface BatchToValidate {
  readonly topic: string
  readonly config: TopicConfig
  readonly bytes: Uint8Array
  readonly at: number
  /** Its records, inflated. */
  readonly plain: Uint8Array
  readonly deadlineAtMs: number
}

type VersionsOf = (
  subject: string,
  deadlineAtMs: number,
) => Promise<Outcome<{ readonly versions: readonly SubjectVersion[] }>>

/** NOT_READY while the registry gives no answer: producers send the batch again. */
export type SchemaRefusal = Refusal & Pick<ClaimRefusal, 'wrongRecords'>

interface KnownIds {
  readonly ids: ReadonlySet<number | undefined>
  readonly atMs: number
}

/** A version that was deleted is refused after this time at the latest, while the registry answers. */
const knownMs = 10_000
/** How long records wait for the registry. After that they are taken if their ids were good before, else refused for now. */
const askMsMax = 1000
const subjectCountMax = 10_000
const recordsPerTurn = 10_000
const toldCountMax = 1000

export class SchemaValidation {
  readonly #clock: Clock
  readonly #versionsOf: VersionsOf
  readonly #known = new RecentMap<string, KnownIds>(subjectCountMax)

  constructor(clock: Clock, versionsOf: VersionsOf) {
    this.#clock = clock
    this.#versionsOf = versionsOf
  }

  /** Why the topic does not take the batch; undefined when it does. */
  async refusal(batch: BatchToValidate): Promise<SchemaRefusal | undefined> {
    for (const side of ['key', 'value'] as const) {
      const refusal = batch.config[validationKeys[side]]
        ? await this.#refusalOf(batch, side)
        : undefined
      if (refusal !== undefined) return refusal
    }
    return undefined
  }

  async #refusalOf(batch: BatchToValidate, side: Side): Promise<SchemaRefusal | undefined> {
    const subject = subjectOf(batch.topic, side)
    const before = this.#known.get(subject)
    const strangers = await this.#strangers(batch, side, before?.ids ?? new Set())
    const nowMs = this.#clock.nowMs()
    if (strangers.size === 0 && (before === undefined || nowMs - before.atMs < knownMs))
      return undefined
    const asked = await this.#versionsOf(subject, Math.min(batch.deadlineAtMs, nowMs + askMsMax))
    const setting = validationKeys[side]
    if (!asked.ok && isRetriable(asked.code)) {
      if (before === undefined || strangers.size > 0)
        return refuse(
          'NOT_READY',
          `waits for the schemas of ${subject} (${setting}): ${asked.message}`,
        )
      this.#known.set(subject, { ...before, atMs: nowMs })
      return undefined
    }
    const ids = new Set(asked.ok ? asked.value.versions.map(({ id }) => id) : [])
    this.#known.set(subject, { ids, atMs: nowMs })
    const wrong = await this.#strangers(batch, side, ids)
    const [first] = wrong
    if (first === undefined) return undefined
    const [index, id] = first
    const what = id === undefined ? 'without a schema ID' : `with the schema ${id}`
    const rule = `the topic accepts only schemas of the subject ${subject} (${setting})`
    const message = `has a ${side} ${what} in record ${index}, and ${rule}${asked.ok ? '' : `. ${asked.message}`}`
    return { ...refuseClaim('INVALID_RECORD', message), wrongRecords: [...wrong.keys()] }
  }

  /** The first records whose ids are not among `ids`, by their place in the batch. */
  async #strangers(
    { bytes, at, plain }: BatchToValidate,
    side: Side,
    ids: KnownIds['ids'],
  ): Promise<ReadonlyMap<number, number | undefined>> {
    const strangers = new Map<number, number | undefined>()
    const cursor = new RecordCursor().openInflated(bytes, at, plain)
    const isKey = side === 'key'
    for (let index = 0; strangers.size < toldCountMax && cursor.next(); index++) {
      const length = isKey ? cursor.keyBytes : cursor.valueBytes
      const id = schemaIdAt(plain, isKey ? cursor.keyAt : cursor.valueAt, length)
      if (length >= 0 && !ids.has(id)) strangers.set(index, id)
      if (index % recordsPerTurn === recordsPerTurn - 1) await sleep(this.#clock, 0)
    }
    return strangers
  }
}
