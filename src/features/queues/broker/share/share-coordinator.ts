/**
 * The share coordinator (KIP-932) stores share-partition state in the partitions of `__share_group_state` that this
 * broker leads. `ShareStateMachine` makes the decisions.
 */
import { assert } from '../../../../base/assert.ts'
import { type PartitionIndex, type TopicId, partitionKey } from '../../../../base/id.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { type Outcome, reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type DescribeJobsRequest, type DescribeJobsResponse } from '../../core/api/jobs.ts'
import { anonymous, type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  type ClaimShareStateRequest,
  type ClaimShareStateResponse,
  type ResetShareStateRequest,
  type ResetShareStateResponse,
  type SaveShareStateRequest,
  type SaveShareStateResponse,
  type ShareLimits,
  type ReadShareBacklogsRequest,
  type ReadShareBacklogsResponse,
} from '../../core/api/share-groups.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { coordinatorPartition } from '../../../../log/coordinators/core/coordinator-partition.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { backUpJobs } from '../../core/coordinator/job-backup.ts'
import {
  type JobContext,
  planJobReset,
  planJobSave,
  planJobSweep,
} from '../../core/coordinator/job-decisions.ts'
import { JobReader } from '../../core/coordinator/job-reader.ts'
import { KeyArbiter } from '../../core/coordinator/key-arbiter.ts'
import { type PermitContext, PermitDispenser } from '../../core/coordinator/permit-dispenser.ts'
import { backlogsOf } from '../../core/coordinator/share-backlogs.ts'
import {
  shareStateCodec,
  type ShareCoordinatorRecord,
  ShareStateMachine,
  stateBytes,
  type StoredRecord,
} from '../../core/coordinator/share-state-machine.ts'
import { type StateBudget } from '../../../../log/coordinators/core/state-budget.ts'
import { decided, type Decision } from '../../../../log/state-machine/core/state-machine.ts'
import { type Metric, metric } from '../../../../ports/telemetry.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { longTermOf, momentOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type CoordinatorRuntime } from '../../../../log/state-machine/coordinator-runtime.ts'
import { type StateMachineSpec } from '../../../../log/state-machine/coordinator-shard.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { coordinatorTopic } from '../../../../log/broker/handlers/find-coordinator.ts'
import { shareCoordinatorTopic } from './share-storage.ts'

/** The state machine that runs on each partition of `__share_group_state`. */
export const shareStatePlan: StateMachineSpec<ShareStateMachine, ShareCoordinatorRecord> = {
  topic: shareStateTopic,
  createStateMachine: () => new ShareStateMachine(),
  codec: shareStateCodec,
}

const sweepPauseMs = 600_000
const sweepTimeoutMs = 5000
const resetIdCountMax = 10_000
const tokenTtlMs = 5000
/** 48 random bits, which every job status repeats. */
const generationLength = 8
const permitWaitMsMax = 1000
const evictionLogPauseMs = 60_000

/** The stored state of a share-partition, as a backup holds it. */
export interface BackedUpShare extends PartitionId {
  readonly group: string
  readonly state: Uint8Array
  readonly jobs?: Uint8Array
}

export class ShareCoordinator {
  readonly #deps: BrokerDeps
  readonly #coordinator: CoordinatorRuntime<ShareStateMachine, ShareCoordinatorRecord>
  readonly #budget: StateBudget
  /** The IDs of the most recently committed resets. */
  readonly #recentResetIds = new RecentMap<string, true>(resetIdCountMax)
  /** Revisions of different state machine instances are not comparable, so a token identifies its instance. */
  readonly #machineIds = new WeakMap<ShareStateMachine, string>()
  readonly #permits = new PermitDispenser()
  readonly #keys = new KeyArbiter()
  readonly #evictions = { count: 0, loggedAtMs: -Infinity }
  /** For each group whose leaders wait for permits. Notified after its saves. */
  readonly #permitWaits = new Map<string, Notifier>()

  constructor(
    deps: BrokerDeps,
    coordinator: CoordinatorRuntime<ShareStateMachine, ShareCoordinatorRecord>,
    budget: StateBudget,
  ) {
    this.#budget = budget
    budget.include(() => coordinator.sum((states) => states.bytes()))
    this.#deps = deps
    this.#coordinator = coordinator
  }

  /** Runs a decision on a group's state and responds once it is committed. */
  async execute<T>(
    { groupId }: { readonly groupId: string },
    context: RequestContext & { readonly allowsStale?: boolean },
    decide: (states: ShareStateMachine) => Decision<ShareCoordinatorRecord, T>,
  ): Promise<Outcome<T>> {
    const topic = coordinatorTopic(this.#deps, shareCoordinatorTopic)
    if (topic === undefined)
      return reject('NOT_COORDINATOR', `This broker does not know ${shareStateTopic} yet.`)
    const shard = this.#coordinator.shardFor(coordinatorPartition(groupId, topic.partitions.length))
    return shard.ok ? shard.value.execute(decide, context) : shard
  }

  /** A partition that the group already consumes can always be claimed, whatever the budget says about the others. */
  async claim(
    request: ClaimShareStateRequest,
    context: RequestContext,
  ): Promise<Outcome<ClaimShareStateResponse>> {
    return this.execute(request, context, (states) =>
      states.decideClaim(request, this.#admit(states, request.groupId, request.partitions)),
    )
  }

  /** Charges the states that do not exist yet. Brokers send these requests, so the group's ID stands for the client. */
  #admit(
    states: ShareStateMachine,
    groupId: string,
    partitions: readonly PartitionId[],
  ): Rejection | undefined {
    const known = states.statesOf(groupId)
    const count = partitions.filter((id) => !known.has(partitionKey(id))).length
    if (count === 0) return undefined
    const bytes = count * stateBytes(groupId, new Uint8Array(0))
    const owner = { principal: anonymous, clientId: `share group ${groupId}` }
    return this.#budget.admit(owner, { bytes, isNew: known.size === 0 })
  }

  /** Stores states. For a group with limits it also grants permits, or waits until it could. */
  async save(
    request: SaveShareStateRequest,
    context: RequestContext,
  ): Promise<Outcome<SaveShareStateResponse>> {
    const { groupId, limits, waitMsMax } = request
    if (limits === undefined)
      return this.execute(request, context, (states) =>
        this.#withJobs(states, request, states.decideSave(request)),
      )
    if (waitMsMax !== undefined && request.partitions.length === 0)
      return this.#awaitPermits({ groupId, limits, waitMsMax }, context)
    const outcome = await this.execute(request, context, (states) =>
      this.#withJobs(
        states,
        request,
        this.#permits.decideSave(states, { ...request, limits }, this.#permitContext()),
      ),
    )
    this.#permitWaits.get(groupId)?.notify()
    return outcome
  }

  /** Adds the job statuses to a save, so that both are committed together, and decides its key requests. */
  #withJobs(
    states: ShareStateMachine,
    request: SaveShareStateRequest,
    decision: Decision<ShareCoordinatorRecord, SaveShareStateResponse>,
  ): Decision<ShareCoordinatorRecord, SaveShareStateResponse> {
    if (!decision.ok) return decision
    const records = [...decision.records, ...planJobSave(states, request, this.#jobContext())]
    if (request.partitions.every(({ keyRequests }) => keyRequests === undefined))
      return { ...decision, records }
    const now = this.#permitContext()
    const live = this.#permits.liveStates(states, request.groupId, now)
    const { busyKeys, records: starts } = this.#keys.decide(
      { states: live, table: states.keyStarts },
      request,
      now,
    )
    const reply: typeof decision.reply = (at) => ({ ...decision.reply(at), busyKeys })
    return { ...decision, records: [...records, ...starts], reply }
  }

  #jobContext(): JobContext {
    const { metadata, nodeConfig, ports } = this.#deps
    const image = metadata.current()
    return {
      wallMs: Math.floor(ports.clock.wallMs()),
      bytesMax: () => dynamicSetting(image, nodeConfig, 'share.coordinator.job.status.max.bytes'),
      newGeneration: () => ports.entropy.uuid().slice(0, generationLength),
      onEvicted: this.#noteEviction.bind(this),
    }
  }

  #noteEviction(groupId: string): void {
    const { clock, telemetry } = this.#deps.ports
    this.#evictions.count += 1
    if (clock.nowMs() - this.#evictions.loggedAtMs < evictionLogPauseMs) return
    this.#evictions.loggedAtMs = clock.nowMs()
    telemetry.log('warn', 'job-statuses-evicted', { groupId })
  }

  metrics(): readonly Metric[] {
    return [metric('sluice_share_group_job_statuses_evicted_total', this.#evictions.count)]
  }

  async readBacklogs(
    request: ReadShareBacklogsRequest,
    context: RequestContext,
  ): Promise<Outcome<ReadShareBacklogsResponse>> {
    const shard = this.#coordinator.shardFor(request.partition)
    if (!shard.ok) return shard
    const { wallMs } = this.#deps.time.now()
    return shard.value.execute((states) => {
      const revision = `${this.#idOf(states)}/${states.revision}`
      return decided([], {
        revision,
        backlogs: revision === request.knownRevision ? [] : backlogsOf(states, wallMs),
      })
    }, context)
  }

  /** The states that have locks or permits. */
  async leasedStates(): Promise<readonly StoredRecord[]> {
    const { clock } = this.#deps.ports
    const limits = { deadlineAtMs: clock.nowMs() + sweepTimeoutMs, allowsStale: true }
    const now = momentOf(clock)
    const reads = Array.from(this.#coordinator.loadedShards(), async (shard) =>
      shard.execute(
        (states) =>
          decided(
            [],
            states.leasedStates((one) => this.#permits.hasLeases(states, one, now)),
          ),
        limits,
      ),
    )
    return (await Promise.all(reads)).flatMap((read) => (read.ok ? read.value : []))
  }

  async readJobs(
    request: DescribeJobsRequest,
    context: RequestContext,
  ): Promise<Outcome<DescribeJobsResponse>> {
    return this.execute(request, context, (states) => {
      const reader = new JobReader(states, request.groupId, this.#deps.time.now().wallMs)
      const [unfinished, purgedEnd] = [reader.unfinished(request), reader.purgedEnd(request)]
      const firstPartitionCount = states.firstPartitionCounts(request.groupId).get(request.topicId)
      return decided([], {
        ...reader.respond(request),
        ...(unfinished.length > 0 && { unfinished }),
        ...(purgedEnd > 0 && { purgedEnd }),
        ...(firstPartitionCount !== undefined && { firstPartitionCount }),
        ...(!states.jobs.hasBackoffRanges(request.groupId) && { isBackoffFull: true as const }),
      })
    })
  }

  /** The response is only a hint to repeat the request, so it reads uncommitted state and does not confirm the leadership. */
  async #awaitPermits(
    request: { readonly groupId: string; readonly limits: ShareLimits; readonly waitMsMax: number },
    context: RequestContext,
  ): Promise<Outcome<SaveShareStateResponse>> {
    const { groupId } = request
    const { ports, background } = this.#deps
    const { clock } = ports
    const untilMs = clock.nowMs() + Math.min(request.waitMsMax, permitWaitMsMax)
    for (;;) {
      let saved: Promise<void> | undefined
      const outcome = await this.execute(request, { ...context, allowsStale: true }, (states) => {
        const waitMs = this.#permits.waitMs(states, request, this.#permitContext())
        const ms = Math.min(waitMs, untilMs - clock.nowMs())
        if (ms > 0 && !background.isClosing) saved = this.#nextSave(groupId, ms)
        return decided([], { partitions: [] })
      })
      if (!outcome.ok || saved === undefined) return outcome
      await saved
    }
  }

  async #nextSave(groupId: string, ms: number): Promise<void> {
    const { ports, background } = this.#deps
    const notifier = this.#permitWaits.getOrInsertComputed(groupId, () => new Notifier())
    await notifier.wait({ signal: background.signal, timeout: { clock: ports.clock, ms } })
    if (this.#permitWaits.get(groupId)?.waiterCount === 0) this.#permitWaits.delete(groupId)
  }

  #idOf(states: ShareStateMachine): string {
    return this.#machineIds.getOrInsertComputed(states, () => this.#deps.ports.entropy.uuid())
  }

  #permitContext(): PermitContext {
    const { topics } = this.#deps.metadata.current()
    return { ...momentOf(this.#deps.ports.clock), topicExists: (id) => topics.has(id) }
  }

  /** Returns the committed states of one shard for a backup, without confirming the leadership. */
  async states(
    index: PartitionIndex,
    deadlineAtMs: number,
  ): Promise<Outcome<readonly BackedUpShare[]>> {
    const shard = this.#coordinator.shardFor(index)
    if (!shard.ok) return shard
    return shard.value.execute((states) => decided([], backUp(states)), {
      deadlineAtMs,
      allowsStale: true,
    })
  }

  /** Resets or deletes state at most once. An attempt that arrived after its retry would undo the group's progress. */
  async reset(
    { changeId, token, ...request }: ResetShareStateRequest,
    context: RequestContext,
  ): Promise<Outcome<ResetShareStateResponse>> {
    let added: Pick<ResetShareStateResponse, 'token' | 'isStale'> = {}
    const outcome = await this.execute(request, context, (states) => {
      const isDuplicate = changeId !== undefined && this.#recentResetIds.get(changeId) === true
      const { clock } = this.#deps.ports
      const version = `${this.#idOf(states)}/${states.revisionOf(request.groupId)}`
      const [readVersion, expiresAtMs] = token?.split('@') ?? [version, Infinity]
      const isStale =
        !isDuplicate && !(readVersion === version && clock.nowMs() < Number(expiresAtMs))
      added = isStale ? { isStale } : { token: `${version}@${clock.nowMs() + tokenTtlMs}` }
      const started = request.partitions.filter(({ startOffset }) => startOffset !== undefined)
      const rejection = this.#admit(states, request.groupId, isDuplicate || isStale ? [] : started)
      if (rejection !== undefined) return rejection
      const decision = states.decideReset(
        isDuplicate || isStale ? { groupId: request.groupId, partitions: [] } : request,
      )
      const isWrite = decision.ok && decision.records.length > 0
      assert(
        !isWrite || !(isDuplicate || isStale),
        'a repeated or stale reset writes no share state',
      )
      if (!isWrite) return decision
      const { groupId, forgetsAll, partitions } = request
      const starts = forgetsAll === true ? [...states.statesOf(groupId).values()] : partitions
      const jobs = planJobReset(states, groupId, starts, this.#jobContext())
      return { ...decision, records: [...decision.records, ...jobs] }
    })
    if (!outcome.ok) return outcome
    if (changeId !== undefined && added.isStale !== true) this.#recentResetIds.set(changeId, true)
    return { ok: true, value: { ...outcome.value, ...added } }
  }

  /**
   * Periodically removes expired job statuses and the state of deleted topics. An unknown topic may just be new, so it counts as deleted only if
   * it is missing in two consecutive sweeps and the broker is unfenced.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { ports, metadata, registrationState } = this.#deps
    let missingBefore = new Set<TopicId>()
    for (;;) {
      await sleep(longTermOf(ports.clock), sweepPauseMs, signal)
      if (signal.aborted) return
      const missing = new Set<TopicId>()
      const isDeleted = (id: TopicId): boolean => {
        if (metadata.current().topics.has(id)) return false
        missing.add(id)
        return missingBefore.has(id) && registrationState.isServing()
      }
      for (const shard of this.#coordinator.loadedShards()) {
        const deadlineAtMs = ports.clock.nowMs() + sweepTimeoutMs
        await shard.execute((states) => states.decideSweep(isDeleted), {
          deadlineAtMs,
          allowsStale: true,
        })
      }
      await this.sweepJobs()
      missingBefore = missing
    }
  }

  /** Removes expired job statuses with their results, and the starts of idle keys. */
  async sweepJobs(): Promise<void> {
    const { ports, time } = this.#deps
    const { wallMs } = time.now()
    const sweep = (states: ShareStateMachine): Decision<ShareCoordinatorRecord, boolean> => {
      const starts = this.#keys.rates.planSweep(states.keyStarts, momentOf(ports.clock))
      const records = [...planJobSweep(states, wallMs), ...starts]
      return decided(records, records.length > 0)
    }
    for (const shard of this.#coordinator.loadedShards()) {
      const options = { deadlineAtMs: ports.clock.nowMs() + sweepTimeoutMs, allowsStale: true }
      for (let mayHaveMore = true; mayHaveMore && ports.clock.nowMs() < options.deadlineAtMs;) {
        const outcome = await shard.execute(sweep, options)
        mayHaveMore = outcome.ok && outcome.value
      }
    }
  }
}

function backUp(states: ShareStateMachine): readonly BackedUpShare[] {
  const jobsByGroup = new Map<string, ReadonlyMap<string, Uint8Array>>()
  return states.all().map(({ groupId: group, topicId, partition, value: { state } }) => {
    const ofGroup = jobsByGroup.getOrInsertComputed(group, () => backUpJobs(states.jobs, group))
    const jobs = ofGroup.get(partitionKey({ topicId, partition }))
    return { group, topicId, partition, state, ...(jobs && { jobs }) }
  })
}
