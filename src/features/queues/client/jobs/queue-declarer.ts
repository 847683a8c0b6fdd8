/**
 * Creates or checks what a job queue needs: its topics, its share group and its limits. Every step can be repeated. The
 * definition is stored last, in one request with the limits, so a process that finds it changes no config.
 */
import { queueLimitsOf, queueDefinitionKey } from '../../core/settings/queue-settings.ts'
import {
  deadJobsTopic,
  deadLetterTopicConfigs,
  priorityOf,
  priorityParentOf,
  priorityTopic,
} from '../../../../cluster/ownership/core/names.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { readOverrides } from '../../../../client/admin/ownership-facts.ts'
import { findReaders } from '../admin/topic-readers.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { checkDeadline, type Deadline, remainingMs } from '../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { retryUnknownTopic } from '../../../../client/cluster/topic-lookup.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type CallOptions } from '../../../../client/records.ts'
import {
  changeLimits,
  configsOf,
  type QueueLimitChanges,
  readConfigs,
} from '../admin/queue-limit-configs.ts'
import { lookUpShareGroup } from '../admin/require-share-group.ts'
import { checkPriorities } from '../worker/priorities.ts'
import { createShareGroup } from './create-share-group.ts'
import {
  canonicalText,
  differencesOf,
  differingNames,
  limitsOf,
  type QueueDefinition,
} from './queue-definition.ts'

interface Declaration {
  readonly name: string
  /** Undefined to use the queue as it is. */
  readonly definition: QueueDefinition | undefined
  readonly partitions: number | undefined
  /** Whether an existing topic that is no queue becomes one. */
  readonly adopts: boolean
  readonly deadline: Deadline
}

/** A queue that is ready for use. */
export interface DeclaredQueue {
  readonly name: string
  readonly definition: QueueDefinition
  /** Includes the levels that are no longer declared, which may still hold jobs. */
  readonly weights: Readonly<Record<string, number>>
  /** The cluster has a higher version than `definition`. */
  readonly isOutdated?: boolean
}

/** The wait for a broker to learn of the definition with which another process has won. */
const rereadMs = 50

export class QueueDeclarer {
  readonly #cluster: ClusterView
  readonly #admin: Admin
  readonly #declaration: Declaration

  constructor(cluster: ClusterView, admin: Admin, declaration: Declaration) {
    this.#cluster = cluster
    this.#admin = admin
    this.#declaration = declaration
  }

  /** As `declare`, but returns undefined instead of creating a queue that does not exist. */
  async open(): Promise<DeclaredQueue | undefined> {
    const { name, deadline } = this.#declaration
    const topic = await existingTopic(this.#cluster, name, deadline)
    return topic && this.declare()
  }

  /** As `open`, but rejects if the queue does not exist. A mistyped name must not accept jobs that no worker expects. */
  async require(): Promise<DeclaredQueue> {
    const { name } = this.#declaration
    if (await this.#awaitTopic(name)) return this.declare()
    const message = `there is no queue ${name}: correct the name, or create the queue by starting a worker or by passing options to client.jobs, such as { version: 1 }`
    throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', message)
  }

  async declare(): Promise<DeclaredQueue> {
    const cluster = this.#cluster
    const { name, definition: declared, deadline } = this.#declaration
    for (;;) {
      const configs = await readConfigs(cluster, { type: 'group', name }, { deadline })
      const text = configs[queueDefinitionKey] ?? ''
      const stored = text === '' ? undefined : (JSON.parse(text) as QueueDefinition) // decoder: an SDK wrote it
      const limits = declared && this.#planLimits(declared, stored, queueLimitsOf(configs))
      if (stored === undefined) await this.#requireQueueOrNew()
      const definition = declared ?? stored ?? { version: 0 }
      const weights = await this.#prepare(definition, {
        isChanged: limits !== undefined,
        isStored: stored !== undefined,
      })
      if (limits === undefined || (await this.#store(definition, limits)))
        return {
          name,
          definition,
          weights,
          isOutdated: definition.version < (stored?.version ?? 0),
        }
      await sleep(cluster.ports.clock, rereadMs, deadline.signal)
      checkDeadline(cluster.ports.clock, deadline, { what: `declaring queue ${name}` })
    }
  }

  /** As a queue, an event topic would turn its records into jobs, which retention then spares. */
  async #requireQueueOrNew(): Promise<void> {
    const { name, adopts, deadline } = this.#declaration
    if (adopts || (await existingTopic(this.#cluster, name, deadline)) === undefined) return
    if (await this.#isUndeclaredQueue()) return
    const message = `topic ${name} exists and is not a job queue: give the queue another name, or read the topic with client.queue. To make its records jobs, which retention keeps until they are finished, pass adopt: true`
    throw new SluiceError('TOPIC_ALREADY_EXISTS', message)
  }

  /**
   * Recognizes a queue without a stored definition by its share group. Until that exists, the queue is known by topics
   * that nothing else reads, and that this class has configured or an operator has prepared.
   */
  async #isUndeclaredQueue(): Promise<boolean> {
    const cluster = this.#cluster
    const { name, deadline } = this.#declaration
    if ((await lookUpShareGroup(cluster, name, deadline)) === 'accepted') return true
    const names = [name, deadJobsTopic(name)]
    if (!(await this.#awaitTopic(deadJobsTopic(name)))) return false
    const { readers } = await findReaders({ cluster, deadline: () => deadline }, name)
    if (readers.some((reader) => reader.name !== name || reader.type !== 'group')) return false
    const overrides = await readOverrides(cluster, { type: 'topic', names }, deadline)
    if (names.every((one) => overrides.get(one)?.['cleanup.policy'] === 'delete')) return true
    const ends = await this.#admin.listOffsets(name, { type: 'latest' }, this.#call())
    return ends.every(({ offset }) => offset === 0)
  }

  /** Whether a topic exists. A broker gets time to learn of one that another process has just created. */
  async #awaitTopic(name: string): Promise<boolean> {
    const [cluster, { deadline }] = [this.#cluster, this.#declaration]
    try {
      return await retryUnknownTopic(cluster.ports.clock, deadline, async () => {
        if ((await existingTopic(cluster, name, deadline)) !== undefined) return true
        throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', name)
      })
    } catch (cause) {
      if (cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
      throw cause
    }
  }

  /** Returns the limits to store with a new definition, or undefined if the stored one stays. Throws on a conflict. */
  #planLimits(
    declared: QueueDefinition,
    stored: QueueDefinition | undefined,
    actual: QueueLimitChanges,
  ): QueueLimitChanges | undefined {
    const { name } = this.#declaration
    const storedVersion = stored?.version ?? 0
    if (stored !== undefined && declared.version < storedVersion) {
      this.#warn(
        `Queue ${name} keeps the limits of its newer definition: ${differencesOf(declared, stored)}.`,
      )
      return undefined
    }
    const [before, after] = [limitsOf(stored), limitsOf(declared)]
    const overridden = differingNames(before, actual).filter((one) =>
      differingNames(after, actual).includes(one),
    )
    const replaced = overridden.filter((one) => differingNames(after, before).includes(one))
    const kept = overridden.filter((one) => !replaced.includes(one))
    // Limits that were set without a definition count as version 1.
    const conflict =
      stored === undefined
        ? differencesOf(after, actual, replaced)
        : differencesOf(declared, stored)
    if (declared.version === Math.max(1, storedVersion) && conflict !== '')
      throw new SluiceError(
        'INVALID_CONFIG',
        `queue ${name} exists with other options: ${conflict}. Declare the same options, or change them with version: ${declared.version + 1}`,
      )
    if (kept.length > 0)
      this.#warn(
        `Queue ${name} keeps the limits that an operator has set: ${differencesOf(after, actual, kept)}. See: sluice queue limits ${name}`,
      )
    if (replaced.length > 0)
      this.#warn(
        `Version ${declared.version} of queue ${name} replaces limits that an operator has set: ${differencesOf(after, actual, replaced)}.`,
      )
    if (declared.version === storedVersion) return undefined
    // A controller of 0.5.0 does not know these configs, so they are not unset needlessly.
    const unused = (['keyOrdered', 'keyRateLimit'] as const).filter(
      (one) => after[one] === null && actual[one] === undefined,
    )
    return { ...after, ...Object.fromEntries([...kept, ...unused].map((one) => [one, undefined])) }
  }

  /** Creates what is missing, and returns the weights of all levels. */
  async #prepare(
    { priorities }: QueueDefinition,
    { isChanged, isStored }: { readonly isChanged: boolean; readonly isStored: boolean },
  ): Promise<DeclaredQueue['weights']> {
    const { name, partitions, deadline } = this.#declaration
    const existing = (await this.#admin.listTopics(this.#call())).map((topic) => topic.name)
    const found = [name, ...existing.filter((topic) => priorityParentOf(topic) === name)]
    const weights = {
      ...Object.fromEntries(found.map((topic) => [priorityOf(topic), 1])),
      ...priorities,
    }
    checkPriorities(weights)
    const levels = Object.keys(weights).map((level) => priorityTopic(name, level))
    // With the dead-letter topic first, an interrupted or concurrent creation is recognized as a queue.
    const topics = [deadJobsTopic(name), ...levels]
    for (const topic of topics) {
      if (existing.includes(topic)) await this.#checkTopic(topic)
      else {
        const spec = {
          config: levels.includes(topic) ? { 'cleanup.policy': 'delete' } : deadLetterTopicConfigs,
          ...(partitions !== undefined && { partitions }),
        }
        await this.#admin.createTopic(topic, { ...spec, ifNotExists: true, ...this.#call() })
      }
    }
    // A definition outlives the deletion of its group.
    const isNew =
      isChanged ||
      levels.some((topic) => !existing.includes(topic)) ||
      (await lookUpShareGroup(this.#cluster, name, deadline)) === 'missing'
    if (isNew || !isStored) await this.#createGroup(levels, isNew)
    return weights
  }

  /** Retention spares no job until the group exists, so a client that cannot create it must know that it does. */
  async #createGroup(topics: readonly string[], isNew: boolean): Promise<void> {
    const { name, deadline } = this.#declaration
    try {
      await createShareGroup(this.#cluster, { groupId: name, topics }, deadline)
    } catch (cause) {
      if (!(cause instanceof SluiceError) || !isAuthorizationError(cause)) throw cause
      const described = isNew
        ? undefined
        : await this.#admin.groups.describe(name, this.#call()).catch(() => undefined)
      if (described?.type === 'share') return
      const advice = isNew
        ? 'start a worker first'
        : 'start a worker and grant describe on the group'
      const message = `this client cannot create the share group of queue ${name}, without which retention deletes its jobs: grant read on the group and its topics, or ${advice}. ${cause.message}`
      throw new SluiceError(cause.code, message, { cause })
    }
  }

  async #checkTopic(name: string): Promise<void> {
    const { deadline } = this.#declaration
    const configs = await retryUnknownTopic(this.#cluster.ports.clock, deadline, async () =>
      readConfigs(this.#cluster, { type: 'topic', name }, { deadline }),
    )
    if (configs['cleanup.policy']?.includes('compact') !== true) return
    const message = `topic ${name} is compacted, which would delete jobs: set cleanup.policy=delete on it, or give the queue another name`
    throw new SluiceError('INVALID_CONFIG', message)
  }

  /** Resolves with false if another process has stored its definition first. */
  async #store(definition: QueueDefinition, limits: QueueLimitChanges): Promise<boolean> {
    const { name: group, deadline } = this.#declaration
    const configs = {
      ...configsOf(limits),
      'sluice.share.key.strict': definition.orderBy && 'true',
      [queueDefinitionKey]: canonicalText(definition),
    }
    try {
      await changeLimits(this.#cluster, { group, configs }, deadline)
      return true
    } catch (cause) {
      if (cause instanceof SluiceError && cause.code === 'POLICY_VIOLATION') return false
      throw cause
    }
  }

  #call(): CallOptions {
    const { deadline } = this.#declaration
    return {
      timeoutMs: remainingMs(this.#cluster.ports.clock, deadline, 1),
      ...(deadline.signal && { signal: deadline.signal }),
    }
  }

  #warn(reason: string): void {
    this.#cluster.ports.telemetry.log('warn', 'queue-definition-differs', {
      group: this.#declaration.name,
      reason,
    })
  }
}
