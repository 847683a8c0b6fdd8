/**
 * One round of a leader's decisions: which delivery batches have finished, which entries are cancelled or retried, and
 * which are delivered next. A round's records are appended as one batch, and the next round starts only after that is
 * committed and replayed. Every decision therefore depends only on committed state.
 *
 * Invariants:
 * - An entry is in at most one delivery batch, and cannot be changed there, because it may already be in its topic.
 * - An entry that may be in its topic stays marked as in doubt until it is deleted, even if it is retried or
 *   dead-lettered again.
 * - A deduplication ID is assigned to at most one entry, and is released when that entry joins a delivery batch.
 *   An entry with a deduplication window keeps it until its receipt expires, unless it is cancelled or dead-lettered.
 * - A target has at most one delivery batch in flight, so the producer epochs that it sees only increase.
 */
import { assert } from '../../../../base/assert.ts'
import { ByteWriter } from '../../../../base/bytes.ts'
import { offset, type Offset, partitionKey } from '../../../../base/id.ts'
import { type ItemError, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type ChangeScheduledRequest, type ScheduledChange } from '../api/scheduled.ts'
import {
  decodeEntry,
  encodeEntry,
  hasSharedLane,
  isInDoubt,
  isTicket,
  markInDoubt,
  type Entry,
  type Receipt,
  type Sender,
  scopeOf,
  deadOccurrencePrefix,
} from './entry.ts'
import { type EntryValidator } from './entry-validator.ts'
import { occurrenceIn } from './repeating/occurrence-headers.ts'
import { hasWindow, receiptOf, topicRetentionMsOf } from './receipts.ts'
import {
  deduplicationKey,
  scheduleKey,
  type ScheduleRecord,
  type DeliveryBatch,
  deliveredKey,
} from './records.ts'
import { type ClockReading, dueUpTo } from './schedule-clock.ts'
import { nameOf, type Lane, type LaneRow, type Schedule } from './schedule.ts'
import { type Overlap } from './repeating/repeat.ts'

/** The maximum number of entries in one delivery batch. */
export const deliveryEntryCountMax = 1000
/** A round accepts no more work once it has touched this many entries or bytes. */
const roundCountMax = 4000
const roundBytesMax = 4 * 1024 * 1024
/**
 * Delivery batches are held in memory, so they shrink as more are in flight: 512 KiB each for 16 batches, 32 KiB each
 * for 256.
 */
const deliveryBytesMax = 512 * 1024
const inFlightBytesMax = 8 * 1024 * 1024
const writerBytes = 16 * 1024

/** An entry with its ID. */
export interface StoredEntry {
  readonly id: Offset
  readonly entry: Entry
}

type EntryChange = Omit<ChangeScheduledRequest, 'partition' | 'ids'> & { readonly caller: Sender }

/** Synchronous reads from the index, which does not change during a round. */
export interface NameIndex {
  /** Returns the entry to which the name with this key is assigned. */
  readonly idOf: (key: Uint8Array) => Offset | undefined
  readonly read: (id: Offset) => Uint8Array | undefined
}

/** An event to log once its round is committed. */
interface ScheduleWarning {
  readonly event: 'schedule-blocked' | 'schedule-occurrences-skipped'
  readonly fields: { readonly topic: string } & Readonly<Record<string, string | number>>
}

type OccurrenceOutcome =
  | { readonly outcome: 'delivered'; readonly offset: Offset | undefined }
  | { readonly outcome: 'dead'; readonly reason: string }
  | { readonly outcome: 'cancelled' | 'retried' }

export type TicketOutcome = Receipt | { readonly outcome: 'dead'; readonly reason: string }

/** Tells flows what becomes of their tickets, which leave neither a receipt nor a dead letter. */
export interface FlowHooks {
  /** Whether a ticket must not be delivered any more. */
  readonly isStale: (ticket: Entry) => boolean
  readonly ended: (ticket: Entry, outcome: TicketOutcome) => void
  /** Undefined unless this partition has a flow for the job of a receipt. That of a dead job is open. */
  readonly flowStateOf: (receipt: StoredEntry) => 'open' | 'ended' | undefined
}

export class Round {
  /** Absent in a round that is never appended. */
  flows: FlowHooks | undefined
  /** The round's records, except those of added entries. */
  readonly records: ScheduleRecord[] = []
  readonly warnings: ScheduleWarning[] = []
  /** The number of entries dead-lettered in this round, by reason. */
  readonly deadLettered = new Map<string, { readonly topic: string; count: number }>()
  readonly #schedule: Schedule
  readonly #validator: EntryValidator
  readonly #now: ClockReading
  readonly #index: NameIndex
  readonly #changed = new Set<Offset>()
  /** The entries with a name that this round has rewritten, and the names that it has assigned or released. */
  readonly #rewritten = new Map<Offset, Entry>()
  readonly #names = new Map<string, Offset | undefined>()
  /** New entries. An entry's ID is its offset, which is known only when the round is appended. */
  readonly #added: { readonly bytes: Uint8Array; readonly key: Uint8Array | undefined }[] = []
  /** The owners of the schedules that this round has added, by name. */
  readonly #addedNames = new Map<string, string>()
  readonly #startedTargets = new Set<string>()
  #entryBytes = 0
  #writer: ByteWriter | undefined

  constructor(schedule: Schedule, validator: EntryValidator, now: ClockReading, index: NameIndex) {
    this.#index = index
    this.#schedule = schedule
    this.#validator = validator
    this.#now = now
  }

  get validator(): EntryValidator {
    return this.#validator
  }

  get now(): ClockReading {
    return this.#now
  }

  isEmpty(): boolean {
    return this.records.length + this.#added.length === 0
  }

  /** Returns all records of the round, for an append at `baseOffset`. */
  recordsAt(baseOffset: Offset): readonly ScheduleRecord[] {
    const records = [...this.records]
    for (const { bytes, key } of this.#added) {
      const id = offset(baseOffset + records.length)
      records.push({ type: 'entry', id, bytes })
      if (key !== undefined) records.push({ type: 'name', key, id })
    }
    return records
  }

  /** The entries of a round share buffers, because allocating one costs more than encoding an entry. */
  encode(entry: Entry): Uint8Array {
    if (this.#writer === undefined || this.#writer.length >= writerBytes / 2)
      this.#writer = new ByteWriter(writerBytes)
    return encodeEntry(entry, this.#writer)
  }

  /** Rewrites an entry, or deletes it. */
  write(id: Offset, entry: Entry | undefined): void {
    const bytes = entry && this.encode(entry)
    this.#entryBytes += bytes?.length ?? 0
    this.#changed.add(id)
    if (entry?.name === undefined) this.#rewritten.delete(id)
    else this.#rewritten.set(id, entry)
    this.records.push({ type: 'entry', id, bytes })
  }

  /** Adds a new entry. With `key`, it also assigns that name to the entry. */
  add(entry: Entry, key?: Uint8Array): void {
    const bytes = this.encode(entry)
    this.#entryBytes += bytes.length
    this.#added.push({ bytes, key })
    if (key !== undefined) this.#addedNames.set(nameOf(key), entry.principal)
  }

  /** Whether this round has added an entry with this name. Only a later round can look it up. */
  hasAdded(key: Uint8Array): boolean {
    return this.#addedNames.has(nameOf(key))
  }

  /** Returns the owner of each schedule, including those that this round has added. */
  scheduleOwners(): readonly string[] {
    const stored = Array.from(this.#schedule.summaries.values(), ({ entry }) => entry.principal)
    return [...stored, ...this.#addedNames.values()]
  }

  /** Returns an error if the principal has used up its share of the pending records. */
  rejectSender(principal: string): Rejection | undefined {
    return this.#schedule.senders.rejectSender(principal, this.#validator.pendingCountMax())
  }

  /** Assigns a name to an entry, or releases it. */
  assign(key: Uint8Array, id: Offset | undefined): void {
    this.#names.set(nameOf(key), id)
    this.records.push({ type: 'name', key, id })
  }

  /** Returns the entry that has this name, as this round has left it so far. */
  named(key: Uint8Array, name: string): StoredEntry | undefined {
    const id = this.#idOf(key)
    if (id === undefined) return undefined
    const bytes = this.#changed.has(id) ? undefined : this.#index.read(id)
    this.#entryBytes += bytes?.length ?? 0
    const entry = bytes === undefined ? this.#rewritten.get(id) : decodeEntry(bytes)
    // The row of a name has no checksum, so the entry confirms it.
    return entry?.name === name ? { id, entry } : undefined
  }

  /** Returns a schedule from the index as this round has left it so far. */
  latest({ id, entry }: StoredEntry): StoredEntry {
    return { id, entry: this.#rewritten.get(id) ?? entry }
  }

  isFull(): boolean {
    return (
      this.#changed.size + this.#added.length >= roundCountMax || this.#entryBytes >= roundBytesMax
    )
  }

  /** Finishes a delivery batch. Its entries are deleted, or dead-lettered if `reason` is set. */
  finishDelivery(
    delivery: DeliveryBatch,
    entries: readonly StoredEntry[],
    { reason, baseOffset }: { readonly reason?: string; readonly baseOffset?: Offset },
  ): void {
    this.records.push({ type: 'delivery-ended', target: delivery })
    for (const [index, stored] of entries.entries()) {
      const at = baseOffset === undefined ? undefined : offset(baseOffset + index)
      if (reason === undefined) this.remove(stored, { outcome: 'delivered', offset: at })
      else this.deadLetter(stored, reason)
    }
  }

  /** Deletes a finished entry, or replaces it with its receipt. */
  remove({ id, entry }: StoredEntry, receipt: Receipt): void {
    if (isTicket(entry)) {
      this.write(id, undefined)
      this.flows?.ended(entry, receipt)
      return
    }
    const receiptCount = this.#schedule.sharedLane('receipt')?.count ?? 0
    const retentionMs = topicRetentionMsOf(entry, this.#validator, receiptCount)
    this.write(id, receiptOf(entry, receipt, this.#now, retentionMs))
    const key = deliveredKeyOf(entry, receipt)
    if (key !== undefined) this.assign(key, id)
    if (receipt.outcome === 'delivered' || receipt.outcome === 'cancelled')
      this.#markSchedule(entry, receipt)
  }

  /** Deletes a ticket that is in no delivery batch, without telling its flow. */
  withdraw(ticket: StoredEntry): void {
    this.#release(ticket)
    this.write(ticket.id, undefined)
  }

  /** Deletes a receipt, and releases its deduplication ID. */
  expire(receipt: StoredEntry): void {
    this.#endWindow(receipt)
    this.write(receipt.id, undefined)
  }

  /** Frees the deduplication ID of a delivered record whose job was discarded. It needs the permission to cancel it. */
  releaseWindow(caller: Sender, receipt: StoredEntry): ScheduledChange {
    const rejection = this.#validator.authorizeChange(caller, receipt.entry)
    if (rejection !== undefined) return { isDone: false, error: itemErrorOf(rejection) }
    this.#endWindow(receipt)
    return { isDone: true }
  }

  #endWindow(receipt: StoredEntry): void {
    this.#release(receipt)
    const key = deliveredKeyOf(receipt.entry, receipt.entry.receipt)
    if (key !== undefined && this.#idOf(key) === receipt.id) this.assign(key, undefined)
  }

  /** Returns an entry as it was before this round. */
  read(id: Offset): Entry | undefined {
    const bytes = this.#index.read(id)
    return bytes && decodeEntry(bytes)
  }

  /** Whether an entry is in a delivery batch, and may therefore be in its topic. */
  isBeingDelivered({ id, entry }: StoredEntry): boolean {
    return this.#schedule.deliveries.get(partitionKey(entry))?.ids.includes(id) === true
  }

  /** Cancels or retries an entry. `bytes` is what the index holds for `id`. */
  change(request: EntryChange, id: Offset, bytes: Uint8Array | undefined): ScheduledChange {
    if (bytes === undefined) return { isDone: false }
    this.#entryBytes += bytes.length
    return this.#change(request, { id, entry: decodeEntry(bytes) })
  }

  /** Cancels or retries the pending entry of the request's topic that has this deduplication ID. */
  changeNamed(request: EntryChange, name: string): ScheduledChange {
    const topic = request.topic ?? ''
    // The result would reveal whether the ID is pending.
    const denial = this.#validator.authorize(request.caller, 'describe', topic)
    if (denial !== undefined) return { isDone: false, error: itemErrorOf(denial) }
    const topicId = this.#validator.image.topicIds.get(topic)
    if (topicId === undefined) return { isDone: false }
    const pending = this.named(deduplicationKey(topicId, name), name)
    return pending === undefined ? { isDone: false } : this.#change(request, pending)
  }

  #change(
    { action, topic, skipsInDoubt, caller }: EntryChange,
    stored: StoredEntry,
  ): ScheduledChange {
    const { id, entry } = stored
    if (entry.kind === 'repeat' || entry.kind === 'receipt') return { isDone: false }
    if (topic !== undefined && topic !== entry.topic) return { isDone: false }
    const rejection = this.#validator.authorizeChange(caller, entry)
    if (rejection !== undefined) return { isDone: false, error: itemErrorOf(rejection) }
    if (this.isBeingDelivered(stored)) return { isDone: false }
    if (skipsInDoubt === true && isInDoubt(entry))
      return { isDone: false, ...(action === 'cancel' && { error: inDoubtError(entry) }) }
    if (action === 'cancel') {
      this.#release(stored)
      this.remove(stored, { outcome: 'cancelled' })
      return { isDone: true }
    }
    const retried = this.#validator.retried(caller, entry, this.#now.timeOfDayMs)
    if (!retried.ok) return { isDone: false, error: itemErrorOf(retried) }
    assert(
      !isInDoubt(entry) || isInDoubt(retried.value),
      'a retry cleared the in-doubt mark of an entry',
    )
    if (retried.value.name === undefined) this.#release(stored)
    this.write(id, retried.value)
    this.#markSchedule(entry, { outcome: 'retried' })
    return { isDone: true }
  }

  /** Whether this round has changed an entry. The index does not reflect such a change yet. */
  hasChanged(id: Offset): boolean {
    return this.#changed.has(id)
  }

  /** Returns the lanes that may have entries to deliver, most overdue first. */
  dueLanes(): readonly Lane[] {
    const lanes = [...this.#schedule.lanes.values()].filter(
      (lane) => !hasSharedLane(lane.kind) && this.#dueInMs(lane) <= 0,
    )
    return lanes.sort((left, right) => this.#dueInMs(left) - this.#dueInMs(right))
  }

  /** Returns the time until some lane may have a due entry. */
  nextDueInMs(): number {
    let leastMs = Infinity
    for (const lane of this.#schedule.lanes.values())
      leastMs = Math.min(leastMs, this.#dueInMs(lane))
    return leastMs
  }

  /** Returns the IDs of as many of the lane's first due rows as fit in one delivery batch. */
  pick(lane: Lane, rows: readonly LaneRow[]): readonly Offset[] {
    if (this.#startedTargets.has(lane.targetKey)) return []
    const inFlightCount = this.#schedule.deliveries.size + this.#startedTargets.size + 1
    const batchBytesMax = this.#validator.config(lane.topic)['max.message.bytes']
    // Use half of `max.message.bytes`, to allow for the batch header and for a codec that expands the data.
    let remainingBytes = Math.min(
      deliveryBytesMax,
      inFlightBytesMax / inFlightCount,
      batchBytesMax / 2,
    )
    const ids: Offset[] = []
    for (const { id, entryBytes } of rows) {
      if (this.#changed.has(id)) continue
      remainingBytes -= entryBytes
      if (remainingBytes < 0 && ids.length > 0) break
      this.#entryBytes += entryBytes
      ids.push(id)
    }
    return ids
  }

  /** Creates a delivery batch from the picked entries, and dead-letters those that fail validation. */
  startDelivery(
    lane: Lane,
    entries: readonly StoredEntry[],
    producer: Pick<DeliveryBatch, 'producerId' | 'producerEpoch'>,
  ): void {
    const ids: Offset[] = []
    for (const stored of entries) {
      // The failure of an earlier ticket can withdraw a later one.
      if (this.#changed.has(stored.id)) continue
      if (isTicket(stored.entry) && this.flows?.isStale(stored.entry) === true) {
        this.withdraw(stored)
        continue
      }
      if (!hasWindow(stored.entry)) this.#release(stored)
      const reason = this.#validator.deadLetterReason(stored.entry, this.#now.timeOfDayMs)
      if (reason === undefined) ids.push(stored.id)
      else this.deadLetter(stored, reason)
    }
    if (ids.length === 0) return
    const isBusy =
      this.#schedule.deliveries.has(lane.targetKey) || this.#startedTargets.has(lane.targetKey)
    assert(!isBusy, 'a target already has a delivery batch in flight')
    for (const id of ids) this.#changed.add(id)
    this.#startedTargets.add(lane.targetKey)
    const { topicId, partition } = lane
    const delivery = { topicId, partition, ...producer, ids, createdAtMs: this.#now.elapsedMs }
    this.records.push({ type: 'delivery', delivery })
  }

  #dueInMs(lane: Lane): number {
    if (lane.kind === 'dead' || this.#schedule.deliveries.has(lane.targetKey)) return Infinity
    return lane.first.dueMs - dueUpTo(lane.kind, this.#now)
  }

  /** Rewrites an entry as a dead letter, which holds no deduplication ID. */
  deadLetter(stored: StoredEntry, cause: string): void {
    const { id, entry: before } = stored
    if (isTicket(before)) {
      this.withdraw(stored)
      this.flows?.ended(before, { outcome: 'dead', reason: cause })
      return
    }
    this.#release(stored)
    const entry = { ...before, name: undefined, incoming: undefined }
    const reason = markInDoubt(cause, isInDoubt(entry))
    this.write(id, { ...entry, kind: 'dead', dueMs: this.#now.timeOfDayMs, reason })
    const tally = this.deadLettered.getOrInsertComputed(reason, () => ({
      topic: entry.topic,
      count: 0,
    }))
    tally.count += 1
    this.#markSchedule(entry, { outcome: 'dead', reason })
  }

  /** If the entry is the last occurrence of a schedule, notes there what has become of it. */
  #markSchedule(entry: Entry, outcome: OccurrenceOutcome): void {
    const occurrence = occurrenceIn(entry)
    if (occurrence === undefined) return
    const { name, atMs } = occurrence
    const schedule = this.named(scheduleKey(entry.topic, name), name)
    if (schedule?.entry.repeat?.lastAtMs !== atMs) return
    const after = withOutcome(schedule.entry, entry, outcome)
    if (after !== schedule.entry) this.write(schedule.id, after)
  }

  /** Releases the entry's deduplication ID, unless a later entry has taken it. */
  #release({ id, entry }: StoredEntry): void {
    if (entry.name === undefined) return
    const key = deduplicationKey(scopeOf(entry), entry.name)
    if (this.#idOf(key) === id) this.assign(key, undefined)
  }

  #idOf(key: Uint8Array): Offset | undefined {
    const name = nameOf(key)
    return this.#names.has(name) ? this.#names.get(name) : this.#index.idOf(key)
  }
}

function deliveredKeyOf(entry: Entry, receipt: Receipt | undefined): Uint8Array | undefined {
  const at = receipt?.outcome === 'delivered' && hasWindow(entry) ? receipt.offset : undefined
  return at === undefined ? undefined : deliveredKey(entry, at)
}

function inDoubtError({ topic }: Entry): ItemError {
  const message = `the record was not cancelled, and may have arrived in ${topic}: a delivery attempt got no response. Check that topic and the dead-letter records of ${topic}`
  return { code: 'UNKNOWN_OUTCOME', message }
}

function itemErrorOf({ code, message }: Rejection): ItemError {
  return { code, message }
}

/**
 * Notes in a schedule what has become of its latest record: why it is a dead letter, and where it was delivered.
 * Returns the schedule itself if nothing changes.
 */
function withOutcome(schedule: Entry, record: Entry, outcome: OccurrenceOutcome): Entry {
  const reason = reasonAfter(schedule, record, outcome)
  const { repeat } = schedule
  if (repeat?.overlap === undefined)
    return reason === schedule.reason ? schedule : { ...schedule, reason }
  const overlap = { ...repeat.overlap, latest: latestAfter(record, outcome) }
  return { ...schedule, reason, topicId: record.topicId, repeat: { ...repeat, overlap } }
}

function reasonAfter(schedule: Entry, record: Entry, outcome: OccurrenceOutcome): string {
  const { principal, reason } = schedule
  if (outcome.outcome !== 'dead') return reason.startsWith(deadOccurrencePrefix) ? '' : reason
  const isOwn = reason === '' && principal === record.principal
  return isOwn ? deadOccurrencePrefix + outcome.reason : reason
}

function latestAfter({ partition }: Entry, outcome: OccurrenceOutcome): Overlap['latest'] {
  if (outcome.outcome === 'retried') return 'undelivered'
  const offset = outcome.outcome === 'delivered' ? outcome.offset : undefined
  return offset === undefined ? undefined : { partition, offset }
}
