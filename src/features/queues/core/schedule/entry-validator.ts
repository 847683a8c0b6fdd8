/**
 * Validates and authorizes scheduled records against one metadata image. The leader checks a record when it is produced
 * and again when it is due, because topics, configuration and ACLs can change in between. It also authorizes
 * cancellations and retries.
 */
import { commandLine } from '../../../../base/command-line.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { type Authorizer } from '../../../../cluster/access/core/authorizer.ts'
import { reject, type Outcome, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { partitionOfKey } from '../../../../client/core/murmur2.ts'
import {
  dynamicSetting,
  topicConfig,
  type NodeConfigContext,
} from '../../../../config/effective-config.ts'
import { isCompacted, type TopicConfig } from '../../../../config/settings/topic-settings.ts'
import { nameProblem } from '../api/scheduled.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { uniqueIdIn } from '../../../../protocol/core/record/job-id-header.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { rejectMirrorWrite } from '../../../../cluster/metadata/core/image/read-only.ts'
import { batchHeaderBytes } from '../../../../protocol/core/record/batch-header.ts'
import { recordBytesMax } from '../../../../protocol/core/record/batch-writer.ts'
import { schemaIdAt } from '../../../../protocol/core/record/schema-id.ts'
import { type RequestOperation } from '../../../../protocol/core/security/acl.ts'
import { isInDoubt, isTicket, markInDoubt, type Entry, type Sender } from './entry.ts'
import { type SchemaRequirements } from '../../../../log/partitions/core/schema-requirements.ts'

export interface ValidationContext {
  readonly image: MetadataImage
  readonly nodeConfig: NodeConfigContext
  /** Undefined if authorization is disabled. */
  readonly authorizer: Authorizer | undefined
  /** The names of topics whose deletion the image may lack. */
  readonly deletions?: Pick<ReadonlySet<string>, 'has'>
  /** Undefined if the broker has no schema registry. */
  readonly schemas?: SchemaRequirements | undefined
  /** Returns the IDs of a subject's versions, or undefined if they have not been looked up. */
  readonly schemaIds?: ((subject: string) => ReadonlySet<number> | undefined) | undefined
}

const sides = ['key', 'value'] as const

export class EntryValidator {
  readonly image: MetadataImage
  readonly #context: ValidationContext
  readonly #configs = new Map<string, TopicConfig>()

  constructor(context: ValidationContext) {
    this.image = context.image
    this.#context = context
  }

  delayMsMax(): number {
    return dynamicSetting(this.image, this.#context.nodeConfig, 'scheduled.delay.max.ms')
  }

  config(topic: string): TopicConfig {
    return this.#configs.getOrInsertComputed(topic, () =>
      topicConfig(this.image, this.#context.nodeConfig, topic),
    )
  }

  pendingCountMax(): number {
    return dynamicSetting(this.image, this.#context.nodeConfig, 'scheduled.pending.max.records')
  }

  /** Returns the denial if the caller lacks this permission on the topic. */
  authorize(caller: Sender, operation: RequestOperation, topic: string): Rejection | undefined {
    const access = this.#context.authorizer?.accessOf(caller.principal, caller.peer)
    if (access === undefined) return undefined
    const id = this.image.topicIds.get(topic)
    if (id !== undefined) return access.denialByTopicId(operation, id)
    return access.denial(operation, { type: 'topic', name: topic })
  }

  authorizeGroup(caller: Sender, operation: RequestOperation, name: string): Rejection | undefined {
    const access = this.#context.authorizer?.accessOf(caller.principal, caller.peer)
    return access?.denial(operation, { type: 'group', name })
  }

  /** Skipping an occurrence reveals a group's progress, so the owner of the schedule must be allowed to describe it. */
  authorizeOverlap(entry: Entry): Rejection | undefined {
    const overlap = entry.repeat?.overlap
    return overlap && this.authorizeGroup(entry, 'describe', overlap.group)
  }

  /** Returns the client on whose behalf a request runs. Only a node may name another client than itself. */
  clientOf(caller: Sender, onBehalfOf: Sender | undefined): Sender {
    const { principal, peer } =
      this.#context.authorizer?.clientOf(caller, onBehalfOf) ?? onBehalfOf ?? caller
    return { principal, peer }
  }

  /** Returns a retriable rejection if a new entry could be bound to a deleted topic instead of its successor. */
  rejectIfDeleted(name: string): Rejection | undefined {
    if (this.#context.deletions?.has(name) !== true) return undefined
    return reject('NOT_READY', 'this broker has yet to apply a topic deletion: try again')
  }

  /** Resolves a topic name, provided that the caller may write to the topic. */
  writable(caller: Sender, name: string): Outcome<TopicImage> {
    const rejection = this.authorize(caller, 'write', name)
    if (rejection !== undefined) return rejection
    if (isInternalTopic(name) || this.#context.schemas?.isRegistryTopic(name) === true)
      return reject(
        'INVALID_RECORD',
        `topic ${name} is an internal topic that only brokers can write to`,
      )
    const id = this.image.topicIds.get(name)
    const topic = id === undefined ? undefined : this.image.topics.get(id)
    if (topic === undefined)
      return reject('INVALID_RECORD', `there is no topic ${name}: create it first`)
    // A mirror topic that is being promoted will accept records shortly, and the delivery waits for that.
    const mirrorRejection = rejectMirrorWrite(this.image, topic.id)
    if (mirrorRejection?.code === 'POLICY_VIOLATION')
      return reject('INVALID_RECORD', mirrorRejection.message)
    return { ok: true, value: topic }
  }

  /**
   * Returns the reason that the entry's topic would reject its record at the wall-clock time `atMs`, if there is one.
   */
  validateRecord(
    entry: Entry,
    atMs: number,
    recordBytes = recordBytesMax(entry.key, entry.value, entry.headers),
  ): Rejection | undefined {
    const { topic, key, timestampMs } = entry
    const config = this.config(topic)
    const bytesMax = config['max.message.bytes']
    if (batchHeaderBytes + recordBytes > bytesMax) {
      const message = `a record for ${topic} exceeds its max.message.bytes, ${bytesMax}, before compression: send a smaller record or raise the limit`
      return reject('MESSAGE_TOO_LARGE', message)
    }
    if (key === undefined && isCompacted(config))
      return reject(
        'INVALID_RECORD',
        `topic ${topic} is compacted and requires a key in every record`,
      )
    // Only the presence of a schema ID is checked here, which needs no registry.
    for (const side of sides) {
      const bytes = entry[side]
      const setting = this.#context.schemas?.settingOf(config, side)
      if (setting === undefined || bytes === undefined || schemaIdAt(bytes) !== undefined) continue
      const message = `a record for ${topic} has a ${side} without a schema ID, which the topic requires (${setting})`
      return reject('INVALID_RECORD', message)
    }
    if (timestampMs === -1 || config['message.timestamp.type'] === 'LogAppendTime') return undefined
    const behindMs = config['message.timestamp.before.max.ms']
    const isOld = behindMs !== -1 && timestampMs < atMs - behindMs
    if (!isOld && timestampMs <= atMs + config['message.timestamp.after.max.ms']) return undefined
    const setting = `message.timestamp.${isOld ? 'before' : 'after'}.max.ms`
    const message = `the timestamp of a record is too far from its delivery time for ${topic}: omit the timestamp, or raise ${setting}`
    return reject('INVALID_TIMESTAMP', message)
  }

  /** Returns the subjects to which the schema IDs in a topic's records must belong. */
  validatedSubjects(topic: string): readonly string[] {
    const { schemas } = this.#context
    if (schemas === undefined || !this.image.topicIds.has(topic)) return []
    const config = this.config(topic)
    return sides
      .filter((side) => schemas.settingOf(config, side) !== undefined)
      .map((side) => schemas.subjectOf(topic, side))
  }

  /**
   * Returns the rejection of a schema ID that the topic does not accept. The known IDs may be some seconds old, so this
   * never dead-letters a record: the target decides that.
   */
  validateSchemaIds(entry: Entry): Rejection | undefined {
    const { topic } = entry
    const { schemas } = this.#context
    if (schemas === undefined) return undefined
    for (const side of sides) {
      const bytes = entry[side]
      const id = bytes && schemaIdAt(bytes)
      if (id === undefined) continue
      const setting = schemas.settingOf(this.config(topic), side)
      if (setting === undefined) continue
      const subject = schemas.subjectOf(topic, side)
      if (this.#context.schemaIds?.(subject)?.has(id) !== false) continue
      const message = `a record for ${topic} has a ${side} with schema ID ${id}, but the topic accepts only schemas of the subject ${subject} (${setting}): encode it with a current version`
      return reject('INVALID_RECORD', message)
    }
    return undefined
  }

  /** Returns the reason to dead-letter a due entry, or undefined if it can be delivered. */
  deadLetterReason(entry: Entry, timeOfDayMs: number): string | undefined {
    if (!this.image.topics.has(entry.topicId)) return topicDeletedReason(this.image, entry.topic)
    const rejection =
      this.authorize(entry, 'write', entry.topic) ?? this.validateRecord(entry, timeOfDayMs)
    return rejection?.message
  }

  /**
   * Authorizes a cancellation or retry. It is allowed for the entry's sender and for any principal that may delete
   * records from the topic.
   */
  authorizeChange(caller: Sender, entry: Entry): Rejection | undefined {
    if (caller.principal === entry.principal) return undefined
    const rejection = this.authorize(caller, 'delete', entry.topic)
    if (rejection === undefined || this.authorize(caller, 'describe', entry.topic) === undefined)
      return rejection && entry.kind === 'repeat' ? notOwner(caller, entry, rejection) : rejection
    // Do not name the topic: entry IDs are easy to guess, and the caller may not be allowed to know that it exists.
    return reject(
      rejection.code,
      `${caller.principal} has no permissions on the topic of this record`,
    )
  }

  /**
   * Returns the entry rewritten for a retry: sent by the caller, due now, and addressed to the topic that currently has
   * its topic name.
   */
  retried(caller: Sender, entry: Entry, timeOfDayMs: number): Outcome<Entry> {
    const found = this.writable(caller, entry.topic)
    if (!found.ok) return found
    const rejection = this.validateRecord(entry, timeOfDayMs) ?? this.validateSchemaIds(entry)
    if (rejection !== undefined) return rejection
    const { id: topicId, partitions } = found.value
    const { key } = entry
    // A recreated topic may have a different partition count.
    const partition =
      topicId !== entry.topicId && key !== undefined
        ? partitionOfKey(key, partitions.length)
        : entry.partition % partitions.length
    const { principal, peer } = caller
    const target = { topicId, partition: partitionIndex(partition) }
    const reason = isTicket(entry) ? entry.reason : markInDoubt('', isInDoubt(entry))
    const due = { kind: 'at', dueMs: timeOfDayMs, reason } as const
    const retried = { ...entry, ...target, ...due, principal, peer }
    // The entry of an open transaction is still deduplicated at the commit.
    if (entry.incoming !== undefined) {
      const incoming = { ...entry.incoming, kind: due.kind }
      return { ok: true, value: { ...retried, kind: 'incoming', incoming } }
    }
    // A dead letter has released its `uniqueId`, which a newer job may have taken.
    const name = entry.kind === 'dead' ? uniqueIdIn(entry.headers) : undefined
    if (name !== undefined && nameProblem('uniqueId', name) === undefined) {
      const own = this.writable(caller, queueOf(entry.topic))
      if (!own.ok) return own
      const queue = { topicId: own.value.id, isUnique: true }
      const deduplication = { sentAtMs: 0, windowMs: 1, debounceMsMax: 0, queue }
      const incoming = { kind: due.kind, ifPending: 'keep' } as const
      return { ok: true, value: { ...retried, kind: 'incoming', name, incoming, deduplication } }
    }
    return {
      ok: true,
      value: topicId === entry.topicId ? retried : { ...retried, name: undefined },
    }
  }
}

/** The plain denial advises granting delete permission, with which an application could also delete the topic. */
function notOwner(caller: Sender, schedule: Entry, { code }: Rejection): Rejection {
  const { topic, name = '', principal } = schedule
  const remove = commandLine('schedule remove', [topic, name])
  const message = `the schedule ${name} of ${topic} belongs to ${principal}, so ${caller.principal} cannot change it. Use another name, or have its owner or an administrator remove it and then set it again: ${remove}`
  return reject(code, message)
}

/** The dead-letter reason for entries whose topic was deleted. */
export function topicDeletedReason(image: MetadataImage, topic: string): string {
  return `the topic ${topic} was deleted${image.topicIds.has(topic) ? ' and recreated' : ''}`
}
