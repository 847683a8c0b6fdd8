/**
 * The schema registry on one broker. Once the first change or a takeover has made `_schemas` the registry's topic, each
 * of its replicas runs the state machine. The leader handles requests. Other brokers forward them to the leader, and
 * retry across leader changes until the caller's deadline.
 */
import { FairShare } from '../../../base/fair-share.ts'
import { type NodeId } from '../../../base/id.ts'
import { type Apis, operationOf } from '../../../protocol/core/api/apis.ts'
import {
  isRetriable,
  type Outcome,
  outcomeOf,
  reject,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import {
  localNodePrincipal,
  type RequestContext,
} from '../../../protocol/core/api/request-context.ts'
import { type RegistryApi } from '../core/api/schemas.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { rejectIfDisabled, schemasTopicOf, takeoverOf } from '../core/schemas-topic.ts'
import { type LeaderSnapshot, recordsOf } from '../core/registry/snapshot.ts'
import { findingsOf } from '../core/registry/reads.ts'
import { registryCodec, type RegistryRecord } from '../core/registry/records.ts'
import { Registry } from '../core/registry/registry.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type Notifier } from '../../../runtime/notifier.ts'
import { type CoordinatorRuntime } from '../../../log/state-machine/coordinator-runtime.ts'
import { type LeaderCalls } from '../../../log/state-machine/leader-calls.ts'
import { type StateMachineSpec } from '../../../log/state-machine/coordinator-shard.ts'
import { RegistryShardService, type RegistryShard } from './registry-service.ts'
import { SchemaValidation } from './schema-validation.ts'
import { respondWhileUnused } from './unused-registry.ts'
import { rejectMirrorWrite } from '../../../cluster/metadata/core/image/read-only.ts'

type RegistryOutcome<A extends RegistryApi> = Outcome<Apis[A]['response']>
type RequestLimits = Pick<RequestContext, 'deadlineAtMs' | 'signal'> & {
  readonly principal?: string
}

export interface SchemaRegistryDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'schemaChecker'>
  readonly clusterId: string
  readonly localId: NodeId
  readonly metadata: { readonly current: () => MetadataImage; readonly published: Notifier }
  /** False while this broker is fenced. */
  readonly isServing: () => boolean
  /** Starts the state machine on this broker's replica. */
  readonly coordinate: (
    plan: StateMachineSpec<Registry, RegistryRecord>,
  ) => CoordinatorRuntime<Registry, RegistryRecord>
  readonly leaderCalls: LeaderCalls
  /** Waits until the metadata has every acknowledged change. Without a controller, that fails only if `isRequired`. */
  readonly catchUp: (caller: RequestLimits, isRequired: boolean) => Promise<Rejection | undefined>
  /** Creates the topic of an unused registry. The controller rejects that if the registry is disabled. */
  readonly createTopic: (caller: RequestLimits) => Promise<Outcome<unknown>>
}

/** Time reserved before the deadline to send the caller an error. */
const responseMarginMs = 100

/** The APIs that may wait in the leader's queues of checks and changes. */
const queuedApis: ReadonlySet<RegistryApi> = new Set([
  'register-schema',
  'look-up-schema',
  'check-schema',
  'delete-schemas',
  'configure-schemas',
])
/** Such requests of one broker's clients. A further one is retried until its deadline. */
const queuedCountMax = 128
/** Such requests that other brokers passed on, as many as the leader’s queues hold. */
const passedOnCountMax = 1024

const noChecker = reject('SCHEMA_OPERATION_NOT_PERMITTED', 'This node cannot check schemas.')
/** A fenced broker may be cut off from the quorum, and may have missed the takeover. */
const registryUnknown = reject(
  'NOT_READY',
  'This broker has lost its session with the controller, and cannot tell whether the schema registry is on. Try another broker, or run: sluice doctor',
)

export class SchemaRegistry {
  /** Validates the records of topics with `sluice.schema.validation`. */
  readonly validation: SchemaValidation
  readonly #deps: SchemaRegistryDeps
  readonly #services = new WeakMap<RegistryShard, RegistryShardService>()
  readonly #queued = new FairShare(queuedCountMax)
  readonly #passedOn = new FairShare(passedOnCountMax)
  #coordinator: CoordinatorRuntime<Registry, RegistryRecord> | undefined

  constructor(deps: SchemaRegistryDeps) {
    this.#deps = deps
    this.validation = new SchemaValidation(deps.ports.clock, async (subject, deadlineAtMs) =>
      this.handle('list-schemas', { subject }, { deadlineAtMs }),
    )
  }

  /**
   * Starts the state machine when the registry is enabled, and logs any inconsistencies in another registry's records
   * once.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { metadata, ports } = this.#deps
    if (!(await metadata.published.until(() => this.#isEnabled(), { signal }))) return
    const coordinator = this.#ensureCoordinator()
    await coordinator.changed.until(() => coordinator.loadedShards().length > 0, { signal })
    const [shard] = coordinator.loadedShards()
    const found = await shard?.execute((registry) => decided([], findingsOf(registry)), {
      deadlineAtMs: Infinity,
      allowsStale: true,
    })
    for (const reason of found?.ok === true ? found.value : [])
      ports.telemetry.log('warn', 'schemas-inconsistent', { reason })
  }

  async handle<A extends RegistryApi>(
    api: A,
    request: Apis[A]['request'],
    caller: RequestLimits,
  ): Promise<RegistryOutcome<A>> {
    const early = this.#isEnabled() ? undefined : await this.#handleUnused(api, request, caller)
    if (early !== undefined) return early
    const { isRead = false, isIdempotent = isRead } = operationOf(api)
    const retries = this.#deps.leaderCalls.retries(() => this.#leader(), {
      deadlineAtMs: caller.deadlineAtMs - responseMarginMs,
      signal: caller.signal,
    })
    let unknown: Rejection | undefined
    for (;;) {
      const outcome = await this.#withinShare(api, request, caller, async () =>
        this.#tryOnce(api, request, caller),
      )
      if (outcome.ok || !isRetriable(outcome.code) || request.isPassedOn === true) return outcome
      if (outcomeOf(outcome.code) === 'unknown' && !isRead) unknown = outcome
      if (unknown !== undefined && !isIdempotent) return unknown
      if (!(await retries.backOff())) return unknown ?? outcome
    }
  }

  /**
   * Returns a snapshot for a backup. Undefined if this broker is not the leader, no schema was ever registered, or the
   * revision equals `known`.
   */
  async changedSince(
    known: string | undefined,
    timeoutMs: number,
  ): Promise<LeaderSnapshot | undefined> {
    const { metadata, ports } = this.#deps
    const topicId = schemasTopicOf(metadata.current())?.id
    const [shard] = this.#isEnabled() ? this.#ensureCoordinator().loadedShards() : []
    if (shard === undefined || topicId === undefined) return undefined
    const snapshotOf = (registry: Registry): LeaderSnapshot | undefined => {
      const revision = [topicId, shard.epoch, registry.replayedCount()].join('/')
      if (revision === known || registry.lastId().id === 0) return undefined
      return { topicId, revision, leaderEpoch: shard.epoch, records: recordsOf(registry) }
    }
    const deadlineAtMs = ports.clock.nowMs() + timeoutMs
    const outcome = await shard.execute((registry) => decided([], snapshotOf(registry)), {
      deadlineAtMs,
    })
    return outcome.ok ? outcome.value : undefined
  }

  /** Handles a request that finds no takeover in the metadata. Returns undefined once there is one. */
  async #handleUnused<A extends RegistryApi>(
    api: A,
    request: Apis[A]['request'],
    caller: RequestLimits,
  ): Promise<RegistryOutcome<A> | undefined> {
    const { metadata, ports, isServing, catchUp, createTopic } = this.#deps
    // A consumer treats a record as invalid if its ID is unknown, and a request is passed on only after a takeover. So
    // these two never get the response of an empty registry from metadata that may be stale.
    const isRequired =
      (api === 'get-schema' || request.isPassedOn === true) &&
      rejectIfDisabled(metadata.current()) === undefined
    const behind = await catchUp(caller, isRequired)
    if (this.#isEnabled()) return undefined
    if (!isServing()) return registryUnknown
    const rejection = behind ?? rejectIfDisabled(metadata.current())
    if (rejection !== undefined) return rejection
    const { schemaChecker: checker, clock } = ports
    if (checker === undefined) return noChecker
    const response = await this.#withinShare(api, request, caller, async () =>
      respondWhileUnused({ checker, clock }, api, request, caller.deadlineAtMs),
    )
    if (response !== undefined) return response
    const created = await createTopic(caller)
    return created.ok ? catchUp(caller, true) : created
  }

  /** Counts a request on the broker that received it from the client, because the leader sees only that broker. */
  async #withinShare<T>(
    api: RegistryApi,
    request: Pick<Apis[RegistryApi]['request'], 'isPassedOn'>,
    caller: RequestLimits,
    work: () => Promise<T>,
  ): Promise<T | Rejection> {
    if (!queuedApis.has(api)) return work()
    const { principal = localNodePrincipal } = caller
    const shares = request.isPassedOn === true ? this.#passedOn : this.#queued
    if (!shares.admits(principal))
      return reject(
        'THROTTLED',
        `Too many schema requests of ${principal} are pending: try again shortly.`,
      )
    shares.take(principal)
    try {
      return await work()
    } finally {
      shares.release(principal)
    }
  }

  async #tryOnce<A extends RegistryApi>(
    api: A,
    request: Apis[A]['request'],
    caller: RequestLimits,
  ): Promise<RegistryOutcome<A>> {
    const leader = this.#leader()
    if (leader === this.#deps.localId) {
      const service = this.#shardService()
      return service.ok ? service.value.handlers[api](request, caller) : service
    }
    if (leader === undefined || request.isPassedOn === true)
      return reject(
        'COORDINATOR_NOT_AVAILABLE',
        `${schemasTopic} has no leader: sluice topic describe ${schemasTopic}`,
      )
    const { leaderCalls, ports } = this.#deps
    const call = { api, request: { ...request, isPassedOn: true } }
    const timeoutMs = Math.max(1, caller.deadlineAtMs - ports.clock.nowMs() - responseMarginMs)
    return (
      (await leaderCalls.attempt<A>(() => this.#leader(), call, { timeoutMs })) ??
      reject('UNKNOWN_OUTCOME', `Broker ${leader}, which leads ${schemasTopic}, did not respond.`)
    )
  }

  #shardService(): Outcome<RegistryShardService> {
    const { ports, metadata, clusterId } = this.#deps
    const [shard] = this.#ensureCoordinator().loadedShards()
    const checker = ports.schemaChecker
    if (checker === undefined) return noChecker
    if (shard === undefined)
      return reject(
        'COORDINATOR_LOAD_IN_PROGRESS',
        `${schemasTopic} is being loaded: try again shortly.`,
      )
    const life = (): string => {
      const image = metadata.current()
      const topic = schemasTopicOf(image)
      return [
        clusterId,
        topic?.id,
        takeoverOf(image),
        topic?.partitions[0]?.uncleanElectionCount,
      ].join('/')
    }
    const rejectIfReadOnly = (): Rejection | undefined => {
      const image = metadata.current()
      const topic = schemasTopicOf(image)
      return this.#isEnabled() && topic !== undefined
        ? rejectMirrorWrite(image, topic.id)
        : (rejectIfDisabled(image) ??
            reject('NOT_READY', `${schemasTopic} was deleted: try again.`))
    }
    const service = this.#services.getOrInsertComputed(
      shard,
      () =>
        new RegistryShardService({ shard, checker, life, rejectIfReadOnly, clock: ports.clock }),
    )
    return { ok: true, value: service }
  }

  #ensureCoordinator(): CoordinatorRuntime<Registry, RegistryRecord> {
    const plan = {
      topic: schemasTopic,
      codec: registryCodec,
      createStateMachine: () => new Registry(),
    }
    this.#coordinator ??= this.#deps.coordinate(plan)
    return this.#coordinator
  }

  #isEnabled(): boolean {
    return takeoverOf(this.#deps.metadata.current()) !== undefined
  }

  #leader(): NodeId | undefined {
    return schemasTopicOf(this.#deps.metadata.current())?.partitions[0]?.leader
  }
}
