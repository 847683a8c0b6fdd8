/**
 * The admin client: topics, configuration, offsets, the cluster and its metadata quorum. Requests go to any broker,
 * which forwards them to the active controller if necessary. Retriable errors are retried until the call's deadline. A
 * change whose response was lost is retried too, except for deletions (see `SluiceError.outcome`).
 */
import { type Offset } from '../../base/id.ts'
import { type Apis, type AnyBrokerApi } from '../../protocol/core/api/apis.ts'
import { type ConfigEntry, type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type ExplainRequest, type PastEvent } from '../../protocol/core/api/explain.ts'
import { isInternalTopic } from '../../protocol/core/api/internal-topics.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type FeatureDescription } from '../../protocol/core/api/features.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'
import { type PartitionDescription } from '../../protocol/core/api/metadata.ts'
import { type DescribeQuorumResponse, type ReplicaKey } from '../../protocol/core/api/quorum.ts'
import { type TopicDependents } from '../../cluster/ownership/core/topic-state.ts'
import { sleep } from '../../runtime/sleep.ts'
import {
  configChanges,
  configStrings,
  type CreatedTopic,
  type DeletedPartition,
  type DeleteTopicOptions,
  deletionRequest,
  type ElectedPartition,
  electionRequest,
  type ElectLeadersOptions,
  type ListOffsetsOptions,
  type NewTopicOptions,
  type PartitionOffset,
  type RecordDeletion,
  type TopicDetail,
  type TopicSummary,
  type VoterOptions,
  voterRequest,
  type CreatePartitionsOptions,
  type ClusterDetail,
  clusterDetailOf,
  type LogDirDetail,
  logDirDetailOf,
} from './admin-types.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { retryUntilDone, requestOffsets } from '../cluster/request-leaders.ts'
import { type ClusterView, metadataAgeMsMax } from '../cluster/cluster-view.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { errorOfRejection, SluiceError } from '../errors.ts'
import { topicDependents } from './dependents.ts'
import { checkDeletions, checkEnds, deleteRecords, awaitErasure } from './delete-records.ts'
import { GroupAdmin, type GroupAdminDeps } from './group-admin.ts'
import { throwItemError, ignoreIfAlreadyApplied } from '../cluster/lost-response.ts'
import { checkSelector, rejectForeignOptions } from '../option-checks.ts'
import { QuotaAdmin } from './quota-admin.ts'
import { type CallOptions } from '../records.ts'
import { checkedNodeId, ReassignmentAdmin } from './reassignment-admin.ts'
import { AclAdmin, UserAdmin } from './security-admin.ts'
import { type PartitionRef, type NamedTopic, nameOf, topicPartitionFrom } from '../topic-handle.ts'
import { awaitTopic, refreshIfCached, retryUnknownTopic } from '../cluster/topic-lookup.ts'
import { TransactionAdmin } from './transaction-admin.ts'
import { deadlineOf, remainingMs, type Deadline } from '../cluster/deadline.ts'
import { type ClientFeature } from '../client-feature.ts'

const attemptMs = 10_000

/**
 * The admin API, available as `client.admin`. Every call accepts `signal` and `timeoutMs` (default: the client's
 * `requestTimeoutMs`) and rejects with `SluiceError`. Follows the semantics of Kafka's Admin.
 *
 * @example
 * await client.admin.createTopic('orders', { partitions: 6, replicationFactor: 3 })
 */
export class Admin {
  /** Producer transactions. */
  readonly transactions: TransactionAdmin
  /** Consumer groups: members, lag and offsets. */
  readonly groups: GroupAdmin
  /** Partition reassignments. */
  readonly reassignments: ReassignmentAdmin
  /** Access control lists. */
  readonly acls: AclAdmin
  /** SCRAM users. */
  readonly users: UserAdmin
  /** Per-broker quotas for users, client IDs and IP addresses. */
  readonly quotas: QuotaAdmin
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number, features: readonly ClientFeature[] = []) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
    this.reassignments = new ReassignmentAdmin(cluster, timeoutMs)
    this.acls = new AclAdmin(cluster, timeoutMs)
    this.users = new UserAdmin(cluster, timeoutMs)
    this.quotas = new QuotaAdmin(cluster, timeoutMs)
    this.transactions = new TransactionAdmin(cluster, timeoutMs)
    const listOffsets: GroupAdminDeps['listOffsets'] = async (...call) => this.listOffsets(...call)
    const deps = { cluster, timeoutMs, listOffsets }
    this.groups = new GroupAdmin(deps)
    for (const { adminOf } of features)
      Object.assign(this, adminOf?.({ ...deps, groups: this.groups }))
  }

  /** Creates a topic. `TOPIC_ALREADY_EXISTS`, `INVALID_PARTITIONS`, `INVALID_REPLICATION_FACTOR`, `INVALID_CONFIG`, … */
  async createTopic(given: NamedTopic, options: NewTopicOptions = {}): Promise<CreatedTopic> {
    rejectForeignOptions(options)
    const name = nameOf(given)
    const { partitions, replicationFactor, assignments, config } = options
    const topic = {
      name,
      ...(partitions !== undefined && { partitionCount: partitions }),
      ...(replicationFactor !== undefined && { replicationFactor }),
      ...(assignments !== undefined && {
        assignments: assignments.map((ids) => ids.map(checkedNodeId)),
      }),
      configs: configStrings(config ?? {}),
    }
    const creationId = this.#cluster.ports.entropy.uuid()
    const request = { topics: [topic], validateOnly: options.validateOnly ?? false, creationId }
    const [response] = (await this.#request('create-topics', request, options)).topics
    if (response?.error?.code === 'TOPIC_ALREADY_EXISTS' && options.ifNotExists === true) {
      return { name, id: undefined, isNew: false }
    }
    throwItemError(response?.error)
    await refreshIfCached(this.#cluster, name, options)
    return { name, id: response?.topicId, isNew: true }
  }

  /**
   * Lists topics, sorted by name. Internal topics are included only with `internal`. As in Kafka, a change can take a
   * moment to reach the broker that responds.
   */
  async listTopics(
    options: CallOptions & { readonly internal?: boolean } = {},
  ): Promise<readonly TopicSummary[]> {
    const { topics } = await this.#request('metadata', { topics: 'all' }, options)
    return topics
      .filter(({ name }) => options.internal === true || !isInternalTopic(name))
      .map(({ name, id, partitions }) => ({
        name,
        id,
        partitionCount: partitions.length,
        replicationFactor: partitions[0]?.replicas.length ?? 0,
      }))
      .toSorted((left, right) => (left.name < right.name ? -1 : 1))
  }

  /** Describes a topic: leaders, replicas, ISR, end offsets and config overrides. `UNKNOWN_TOPIC_OR_PARTITION`. */
  async describeTopic(given: NamedTopic, options: CallOptions = {}): Promise<TopicDetail> {
    const deadline = this.#deadline(options)
    return this.#withTopic(given, async (name) => {
      const topic = await awaitTopic(this.#cluster, name, deadline)
      const [entries, ends] = await Promise.all([
        retryUnknownTopic(this.#cluster.ports.clock, deadline, async () =>
          this.describeConfig({ type: 'topic', name }, options),
        ).catch(emptyIfDenied),
        this.#tryOffsets(name, { type: 'latest' }, deadline),
      ])
      const overrides = entries.filter((entry) => entry.source === 'topic')
      if (topic.id === undefined) throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', name)
      return {
        name,
        id: topic.id,
        config: Object.fromEntries(overrides.map(({ key, value }) => [key, value])),
        partitions: topic.partitions.map((partition, index) => ({
          ...partition,
          highWatermark: ends[index],
        })),
      }
    })
  }

  /** Lists what belongs to a topic: related topics, queues, scheduled records, schedules and schemas. Waits 3 s by default. */
  async describeDependents(topic: NamedTopic, options: CallOptions = {}): Promise<TopicDependents> {
    return topicDependents({ cluster: this.#cluster, admin: this }, topic, options)
  }

  /** Deletes a topic and its records, but not what `describeDependents` lists. `UNKNOWN_TOPIC_OR_PARTITION`, `UNKNOWN_TOPIC_ID`. */
  async deleteTopic(topic: NamedTopic, options: DeleteTopicOptions = {}): Promise<void> {
    checkSelector('deleteTopic', options, ['id'])
    const value = await this.#request('delete-topics', deletionRequest(topic, options), options)
    throwItemError(value.topics[0]?.error)
  }

  /** Increases a topic's partition count. Keys may then map to other partitions. `INVALID_PARTITIONS`, `POLICY_VIOLATION`. */
  async createPartitions(
    topic: NamedTopic,
    partitionCount: number,
    options: CreatePartitionsOptions = {},
  ): Promise<void> {
    const request = { topics: [{ name: nameOf(topic), partitionCount }], validateOnly: false }
    const force = options.force === true && { force: options.force }
    const value = await this.#request('create-partitions', { ...request, ...force }, options)
    throwItemError(value.topics[0]?.error)
    // @warning none: Passes on the warnings of `create-partitions`.
    for (const warning of value.warnings ?? []) this.#cluster.ignored.warnAmbiguous(warning)
    await refreshIfCached(this.#cluster, nameOf(topic), options)
    if (value.warnings === undefined) return
    // The topic has an ordered queue, so every SDK producer must have the new count before the caller resumes sending.
    const waitMs = Math.min(1.2 * metadataAgeMsMax, (options.timeoutMs ?? Infinity) / 2)
    await sleep(this.#cluster.ports.clock, waitMs, options.signal)
  }

  /** Returns the effective configuration of a topic, a broker or the cluster, with the source of each value. */
  async describeConfig(
    resource: ConfigResource,
    options: CallOptions = {},
  ): Promise<readonly ConfigEntry[]> {
    const to = resource.type === 'broker' ? Number(resource.name) : undefined
    const value = await this.#request('describe-configs', { resources: [resource] }, options, to)
    throwItemError(value.resources[0]?.error)
    return value.resources[0]?.entries ?? []
  }

  /**
   * Returns quotas by client ID. The entry `''` is the default for all other clients. `quotas.list` also returns user
   * and IP quotas.
   */
  async describeClientQuotas(
    options: CallOptions = {},
  ): Promise<ReadonlyMap<string, readonly ConfigEntry[]>> {
    return this.quotas.ofClients(options)
  }

  /** Returns the finalized feature levels and the levels that all brokers support. */
  async describeFeatures(options: CallOptions = {}): Promise<readonly FeatureDescription[]> {
    return (await this.#request('describe-features', {}, options)).features
  }

  /** Updates feature levels atomically. A downgrade requires `mayLower`. `INVALID_REQUEST`. */
  async updateFeatures(
    levels: Readonly<Record<string, number>>,
    options: CallOptions & { readonly mayLower?: boolean } = {},
  ): Promise<void> {
    const { mayLower = false } = options
    const updates = Object.entries(levels).map(([name, level]) => ({ name, level, mayLower }))
    await this.#request('update-features', { updates, validateOnly: false }, options)
  }

  /** Updates configuration atomically. A key whose value is undefined is unset. `INVALID_CONFIG`. */
  async alterConfig(
    resource: ConfigResource,
    changes: Readonly<Record<string, string | undefined>>,
    options: CallOptions = {},
  ): Promise<void> {
    const list = configChanges(changes)
    const request = { resources: [{ resource, changes: list }], validateOnly: false }
    const value = await this.#request('alter-configs', request, options)
    throwItemError(value.resources[0]?.error)
  }

  /** Returns one broker's view of the brokers, the controller and, optionally, all topics. */
  async describeCluster(
    options: CallOptions & { readonly topics?: 'all' | 'none' } = {},
  ): Promise<ClusterDetail> {
    const response = await this.#request('metadata', { topics: options.topics ?? 'none' }, options)
    // Caches the brokers so that the next call can reach new ones. Even a broker that is partitioned from the cluster
    // responds.
    this.#cluster.cache.update({ ...response, topics: [] })
    return clusterDetailOf(response)
  }

  /**
   * Unregisters a permanently stopped broker that has no replicas. `BROKER_ID_NOT_REGISTERED`, or `INVALID_REQUEST`
   * while it is active or still has replicas.
   */
  async unregisterBroker(broker: number, options: CallOptions = {}): Promise<void> {
    checkSelector('unregisterBroker', options)
    const requested = this.#request(
      'unregister-broker',
      { brokerId: checkedNodeId(broker) },
      options,
    )
    await requested.catch(ignoreIfAlreadyApplied('BROKER_ID_NOT_REGISTERED'))
  }

  /**
   * Demotes a broker until `reinstateBroker` is called. Its leaderships move in the background, and it leaves each ISR
   * that has enough healthier members. Returns the demoted brokers: the first broker of a host stands for all
   * of them. `BROKER_ID_NOT_REGISTERED`, or `INVALID_REQUEST` in a cluster of one host.
   */
  async demoteBroker(broker: number, options: CallOptions = {}): Promise<readonly number[]> {
    checkSelector('demoteBroker', options)
    const request = { brokerId: checkedNodeId(broker), isDemoted: true }
    return (await this.#request('demote-broker', request, options)).brokerIds
  }

  /** Ends a demotion, also an automatic one. Returns the selected brokers. `BROKER_ID_NOT_REGISTERED`. */
  async reinstateBroker(broker: number, options: CallOptions = {}): Promise<readonly number[]> {
    checkSelector('reinstateBroker', options)
    const request = { brokerId: checkedNodeId(broker), isDemoted: false }
    return (await this.#request('demote-broker', request, options)).brokerIds
  }

  /** Describes a broker's log directories and their logs, of all topics or only of `topics`. */
  async describeLogDirs(
    broker: number,
    options: CallOptions & { readonly topics?: readonly NamedTopic[] } = {},
  ): Promise<readonly LogDirDetail[]> {
    const request = options.topics === undefined ? {} : { topics: options.topics.map(nameOf) }
    const { directories } = await this.#request('describe-log-dirs', request, options, broker)
    return directories.map(logDirDetailOf)
  }

  /** Reports whether a broker's backups, uploads, restores, mirrors and schedules work, as `sluice doctor` does. */
  async describeHealth(broker: number, options: CallOptions = {}): Promise<BrokerHealth> {
    return await this.#request('describe-health', {}, options, broker)
  }

  /** Erases deleted records from a broker's files now. Waits up to an hour by default. `KAFKA_STORAGE_ERROR` if some may remain. */
  async eraseDeletedRecords(broker: number, options: CallOptions = {}): Promise<void> {
    await awaitErasure(this.#cluster, options, async (request, each) =>
      this.#request('erase-deleted-records', request, each, broker),
    )
  }

  /**
   * Moves a replica to another log directory of its broker in the background. Naming its current directory cancels a
   * move. `INVALID_REQUEST`, `UNKNOWN_TOPIC_OR_PARTITION`, `KAFKA_STORAGE_ERROR`.
   */
  async moveReplica(
    move: PartitionRef & { readonly broker: number; readonly path: string },
    options: CallOptions = {},
  ): Promise<void> {
    const moves = [{ ...topicPartitionFrom(move), path: move.path }]
    const value = await this.#request('alter-replica-log-dirs', { moves }, options, move.broker)
    throwItemError(value.moves[0]?.error)
  }

  /**
   * Returns the recent events of a topic, a broker, the controller, a group or a transactional ID, in order.
   * `UNKNOWN_TOPIC_OR_PARTITION`, `BROKER_NOT_AVAILABLE`, `GROUP_ID_NOT_FOUND`, `TRANSACTIONAL_ID_NOT_FOUND`.
   *
   * @example
   * for (const { atMs, what, why } of await admin.explain({ type: 'group', name: 'billing' })) console.log(atMs, what, why)
   */
  async explain(subject: ExplainRequest, options: CallOptions = {}): Promise<readonly PastEvent[]> {
    const { type, name } = subject
    if (type !== 'group' && type !== 'transaction') {
      const { events } = await this.#request('explain', subject, options)
      if (events.length > 0) return events
      const code = type === 'topic' ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'BROKER_NOT_AVAILABLE'
      const message = `${type} ${name} does not exist, and the metadata log has no record of it`
      throw new SluiceError(code, message, { isRetriable: false })
    }
    const calls = new CoordinatorClient(this.#cluster, { type, key: name, createsNothing: true })
    const outcome = await calls.request('explain', subject, this.#deadline(options))
    if (outcome.ok) return outcome.value.events
    throw errorOfRejection(outcome)
  }

  /** Describes the metadata quorum, as seen by its leader. */
  async describeQuorum(options: CallOptions = {}): Promise<DescribeQuorumResponse> {
    return this.#request('describe-quorum', {}, options)
  }

  /**
   * Promotes an observer controller to a quorum voter. Resolves with all voters once the change is committed.
   * `directoryId` is required only while two nodes with this ID are running.
   */
  async addVoter(id: number, options: VoterOptions = {}): Promise<readonly ReplicaKey[]> {
    return (await this.#request('add-voter', voterRequest(id, options), options)).voters
  }

  /**
   * Permanently removes a voter from the quorum. Resolves with the remaining voters once the change is committed.
   * Rejects if they could not currently form a majority.
   */
  async removeVoter(id: number, options: VoterOptions = {}): Promise<readonly ReplicaKey[]> {
    return (await this.#request('remove-voter', voterRequest(id, options), options)).voters
  }

  /**
   * Looks up an offset in each partition (default: all), in order: the earliest, the latest, the first at or after a
   * timestamp, or the first with the largest timestamp (KIP-734). Rejects if a partition has no leader until the
   * timeout. For example: `await admin.listOffsets('orders', { type: 'max-timestamp' })`.
   */
  async listOffsets(
    given: NamedTopic,
    spec: OffsetSpec,
    options: ListOffsetsOptions = {},
  ): Promise<readonly PartitionOffset[]> {
    const deadline = this.#deadline(options)
    const { isolation, isByAge } = options
    return this.#withTopic(given, async (name) => {
      const topic = await awaitTopic(this.#cluster, name, deadline)
      const partitions = topic.partitions.filter(
        ({ partition }) => options.partitions?.includes(partition) ?? true,
      )
      const found = await retryUntilDone(this.#cluster, partitions, deadline, async (pending) =>
        this.#requestOffsets(name, pending, spec, {
          ...deadline,
          isByAge,
          ...(isolation !== undefined && { isolation }),
        }),
      )
      return partitions.map((described) => ({
        partition: described.partition,
        offset: found.get(described)?.offset,
        timestampMs: found.get(described)?.timestampMs,
      }))
    })
  }

  /**
   * Deletes records from the start of partitions (KIP-107). On success, the deletion is durable on every replica that
   * can become leader. If any offset is beyond the end offset, it rejects with `OFFSET_OUT_OF_RANGE` and deletes
   * nothing. Other failures are not atomic across partitions: `POLICY_VIOLATION` (compact-only topic),
   * `REQUEST_TIMED_OUT` and `UNKNOWN_OUTCOME` (may have been applied), `INVALID_ARGUMENT`,
   * `UNKNOWN_TOPIC_OR_PARTITION`.
   *
   * @example
   * await client.admin.deleteRecords('orders', [{ partition: 0, before: 1000 }])
   */
  async deleteRecords(
    given: NamedTopic,
    deletions: readonly RecordDeletion[],
    options: CallOptions = {},
  ): Promise<readonly DeletedPartition[]> {
    const deadline = this.#deadline(options)
    checkDeletions(nameOf(given), deletions, options)
    return this.#withTopic(given, async (name) => {
      const { partitions } = await awaitTopic(this.#cluster, name, deadline)
      const missing = deletions.find(({ partition }) => partitions[partition] === undefined)
      if (missing !== undefined) {
        const message = `${name} has partitions 0 to ${partitions.length - 1}, not ${missing.partition}`
        throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', message)
      }
      await checkEnds(name, deletions, async (checked) =>
        this.listOffsets(name, { type: 'latest' }, { ...options, partitions: checked }),
      )
      return deleteRecords(this.#cluster, name, deletions, deadline)
    })
  }

  /** Runs a preferred or `unclean` leader election for the given partitions (default: all). */
  async electLeaders(
    partitions?: readonly PartitionRef[],
    options: CallOptions & ElectLeadersOptions = {},
  ): Promise<readonly ElectedPartition[]> {
    const request = electionRequest(partitions?.map(topicPartitionFrom), options)
    return (await this.#request('elect-leaders', request, options)).partitions
  }

  async #request<A extends AnyBrokerApi>(
    api: A,
    request: Apis[A]['request'],
    options: CallOptions,
    to?: number,
  ): Promise<Apis[A]['response']> {
    const deadline = this.#deadline(options)
    return await requestAnyBroker(this.#cluster, api, request, {
      deadline,
      ...(to !== undefined && { to }),
    })
  }

  async #tryOffsets(
    name: string,
    spec: OffsetSpec,
    deadline: Deadline,
  ): Promise<readonly (Offset | undefined)[]> {
    const partitions = this.#cluster.cache.topic(name)?.partitions ?? []
    const results = await this.#requestOffsets(name, partitions, spec, deadline)
    return results.map((result) => (result.ok ? result.value.offset : undefined))
  }

  async #requestOffsets(
    topic: string,
    partitions: readonly PartitionDescription[],
    spec: OffsetSpec,
    {
      isolation,
      isByAge,
      ...deadline
    }: Deadline & Pick<ListOffsetsOptions, 'isolation' | 'isByAge'>,
  ): ReturnType<typeof requestOffsets> {
    const queries = partitions.map(({ partition }) => ({
      topic,
      partition,
      question: spec,
      isByAge,
    }))
    const timeoutMs = Math.min(attemptMs, remainingMs(this.#cluster.ports.clock, deadline, 1))
    const signal = deadline.signal === undefined ? {} : { signal: deadline.signal }
    return requestOffsets(this.#cluster, queries, {
      timeoutMs,
      ...signal,
      ...(isolation !== undefined && { isolation }),
    })
  }

  /** Keeps the topic in the client's metadata while `work` runs. */
  async #withTopic<T>(topic: NamedTopic, work: (name: string) => Promise<T>): Promise<T> {
    const name = nameOf(topic)
    this.#cluster.use(name, 'inspect')
    try {
      return await work(name)
    } finally {
      this.#cluster.release(name, 'inspect')
    }
  }

  /** The deadline of a call that starts now. Throws `CLOSED` if the client is closed. */
  #deadline(options: CallOptions): Deadline {
    if (this.#cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}

/** A caller that may describe a topic but not its configuration still gets the rest of the description. */
function emptyIfDenied(cause: unknown): readonly ConfigEntry[] {
  if (cause instanceof SluiceError && cause.code === 'TOPIC_AUTHORIZATION_FAILED') return []
  throw cause
}
