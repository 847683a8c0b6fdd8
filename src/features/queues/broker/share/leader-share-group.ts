/**
 * The share-partitions of one share group that this broker leads. They are claimed and saved together, with one request
 * to the share coordinator in flight. A busy group therefore needs one replicated write for all changes made during the
 * previous write.
 */
import { partitionKey } from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { type OffsetSpec } from '../../../../protocol/core/api/list-offsets.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  type ClaimShareStateRequest,
  type ShareLimits,
  type SharePartitionFetch,
} from '../../core/api/share-groups.ts'
import { groupConfig, type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { keySettingsOf } from '../../core/share-config.ts'
import { parseStartRule } from '../../core/settings/share-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { type GroupJobChanges } from '../../core/partition/job-changes.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { Coalescer } from '../../../../runtime/coalescer.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { momentOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { checkLeadership, notHosted } from '../../../../log/broker/handlers/leader-checks.ts'
import { listOffsets } from '../../../../log/broker/handlers/list-offsets.ts'
import { writeDeadLetters } from './dead-letters.ts'
import { LeaderSharePartition, readRetryMs } from './leader-share-partition.ts'
import { originIdOf } from './origin-cache.ts'
import { callShareCoordinator } from './share-storage.ts'

/** A partition whose state this broker has yet to claim. */
interface Unclaimed {
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly claim: ClaimShareStateRequest['partitions'][number]
}

/** How long a request waits for permits. The leader then repeats its demand, which keeps its turn. */
const permitWaitMs = 1000
/** How long a save waits for the reads of an ordered group. */
const readWaitMs = 50

export class LeaderShareGroup {
  /** The number of requests in flight. The group is dropped once it has no requests and no share-partitions. */
  userCount = 0
  readonly #deps: BrokerDeps
  readonly #groupId: string
  readonly #onShareEnded: () => void
  readonly #shares = new Map<string, LeaderSharePartition>()
  readonly #claims = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  readonly #saves = new Coalescer(async () => this.#saveAll())
  readonly #deadLettering = new Set<LeaderSharePartition>()
  readonly #jobs: GroupJobChanges = {
    bytes: 0,
    isCurrent: (job) => originIdOf(this.#deps.metadata.current(), job) === job.originId,
  }
  /** Notified when a read ends. */
  readonly #readEnded = new Notifier()
  #readCount = 0
  /** The save that has yet to read the states, and so covers every change until then. */
  #nextSave: Promise<void> | undefined
  #lingeringCount = 0
  #isAwaitingPermits = false
  #saving: Promise<unknown> | undefined
  #config: { readonly of: MetadataImage['configs']; readonly value: GroupConfig } | undefined

  /** `onShareEnded` is called whenever a share-partition is closed. */
  constructor(deps: BrokerDeps, groupId: string, onShareEnded: () => void) {
    this.#deps = deps
    this.#groupId = groupId
    this.#onShareEnded = onShareEnded
  }

  get isUnused(): boolean {
    return this.userCount === 0 && this.#shares.size === 0
  }

  shares(): readonly LeaderSharePartition[] {
    return [...this.#shares.values()]
  }

  config(): GroupConfig {
    const image = this.#deps.metadata.current()
    if (this.#config?.of !== image.configs) {
      const value = groupConfig(image, this.#deps.nodeConfig, this.#groupId)
      this.#config = { of: image.configs, value }
    }
    return this.#config.value
  }

  /** Returns the share-partition, or an error, for each entry. Claims those that are not loaded. */
  async open(
    entries: readonly SharePartitionFetch[],
    isolation: Isolation,
    context: RequestContext,
  ): Promise<readonly (LeaderSharePartition | ItemError)[]> {
    const known = entries.map((entry) => this.#find(entry))
    if (known.every((one) => one !== undefined)) return known
    // A group's first claim stores its start offset, so it must not follow an old `share.auto.offset.reset`.
    const followsConfig = entries.some(({ from, needsState }) => from === undefined && !needsState)
    const mayStart = !followsConfig || (await this.#deps.freshness.confirm())
    return this.#claims.run(async () => {
      const missing = new Map(entries.map((entry) => [partitionKey(entry), entry]))
      const errors = new Map<string, ItemError>()
      const unclaimed: Unclaimed[] = []
      for (const [key, entry] of missing) {
        if (this.#find(entry) !== undefined || context.signal?.aborted === true) continue
        const allowed = mayStart ? entry : { ...entry, needsState: true as const }
        const prepared = await this.#prepare(allowed, isolation, context)
        if ('code' in prepared) errors.set(key, prepared)
        else unclaimed.push(prepared)
      }
      if (unclaimed.length > 0) await this.#claim(unclaimed, errors)
      return entries.map(
        (entry) => this.#find(entry) ?? errors.get(partitionKey(entry)) ?? notLeader,
      )
    })
  }

  /**
   * Resolves when the attempt to save all changes so far has ended. `LeaderSharePartition.saveError` has the result.
   */
  async save(): Promise<void> {
    await (this.#nextSave ??= this.#saves.run())
  }

  /** Applies changes and waits, without saving them. The caller must then save those that no other request has. */
  async linger(ms: number, change: () => void): Promise<void> {
    const { ports, background } = this.#deps
    this.#lingeringCount += 1
    change()
    await sleep(ports.clock, ms, background.signal)
    this.#lingeringCount -= 1
    for (const share of this.#shares.values()) this.#startBackgroundWork(share)
  }

  /**
   * Runs the reads of one fetch. With limits per key, the next save waits for them: its acknowledgements have usually
   * unblocked these records, and a second save would list thousands of ranges again.
   */
  async read(work: () => Promise<void>): Promise<void> {
    if (keySettingsOf(this.config()) === undefined) return work()
    this.#readCount += 1
    try {
      await work()
    } finally {
      this.#readCount -= 1
      this.#readEnded.notify()
    }
  }

  /** Resolves when the save in flight, if any, has completed. The next save starts one turn later. */
  async afterSave(): Promise<void> {
    await this.#saving
  }

  /** Returns undefined if this broker leads the partition but has not claimed its state. */
  #find(entry: SharePartitionFetch): LeaderSharePartition | ItemError | undefined {
    const hosted = this.#deps.partitions.find(entry)
    if (hosted === undefined) return notHosted(this.#deps, entry)
    const code = checkLeadership(this.#deps, hosted)
    if (code !== undefined)
      return { code, message: `${hosted.topicName}-${hosted.partition} is not led by this broker` }
    const share = this.#shares.get(hosted.key)
    return share?.isOwned() === true ? share : undefined
  }

  /** Resolves the start offset to use if the group has no state for the partition. */
  async #prepare(
    { topicId, partition, from, needsState }: SharePartitionFetch,
    isolation: Isolation,
    context: RequestContext,
  ): Promise<Unclaimed | ItemError> {
    const deps = this.#deps
    const hosted = deps.partitions.find({ topicId, partition })
    const leader = hosted?.state.leader()
    if (hosted === undefined || leader === undefined) return notLeader
    const rule = from ?? parseStartRule(this.config()['share.auto.offset.reset']) ?? 'latest'
    const start: OffsetSpec =
      typeof rule === 'string'
        ? { type: rule }
        : {
            type: 'at-time',
            timestampMs: Math.max(0, Math.floor(momentOf(deps.ports.clock).wallMs - rule.agoMs)),
          }
    const queries: readonly OffsetSpec[] = [{ type: 'earliest' }, { type: 'latest' }, start]
    const partitions = queries.map((question) => ({ topicId, partition, question }))
    const listed = await listOffsets(deps, { isolation, partitions }, context)
    if (!listed.ok) return listed
    const error = listed.value.partitions.find((one) => one.error !== undefined)?.error
    const [logStartOffset, end, startOffset = end] = listed.value.partitions.map(
      (one) => one.offset,
    )
    if (error !== undefined || logStartOffset === undefined || startOffset === undefined)
      return error ?? notLeader
    const { leaderEpoch } = leader.registration()
    const partitionCount = deps.metadata.current().topics.get(topicId)?.partitions.length ?? 0
    const claim = {
      topicId,
      partition,
      leaderEpoch,
      startOffset,
      logStartOffset,
      partitionCount,
      ...(needsState && { needsState }),
    }
    return { hosted, leader, claim }
  }

  async #claim(unclaimed: readonly Unclaimed[], errors: Map<string, ItemError>): Promise<void> {
    const groupId = this.#groupId
    const partitions = unclaimed.map(({ claim }) => claim)
    let claimId = ''
    // Each attempt has a unique ID, so that a delayed attempt cannot be mistaken for the one that succeeded.
    const outcome = await callShareCoordinator(this.#deps, groupId, () => {
      claimId = this.#deps.ports.entropy.uuid()
      return { api: 'claim-share-state', request: { groupId, claimId, partitions } }
    })
    for (const [index, { hosted, leader }] of unclaimed.entries()) {
      const result = outcome.ok ? outcome.value.partitions[index] : undefined
      if (result === undefined || result.error !== undefined) {
        const { code, message } = outcome.ok ? (result?.error ?? notLeader) : outcome
        errors.set(hosted.key, { code, message })
        continue
      }
      if (this.#deps.background.isClosing) return
      // Loading clamps the state to the log end offset. A former leader's log may be truncated or deleted while its
      // claim is still valid, so it must not load the state.
      if (hosted.state.leader() !== leader || hosted.isDropped()) continue
      const share = new LeaderSharePartition(this.#deps, {
        groupId,
        hosted,
        leader,
        claimId,
        state: result.state,
        config: () => this.config(),
        jobs: this.#jobs,
        onPendingWork: (one) => {
          this.#startBackgroundWork(one)
        },
        ended: (one) => {
          if (this.#shares.get(hosted.key) === one) this.#shares.delete(hosted.key)
          this.#onShareEnded()
        },
      })
      this.#shares.set(hosted.key, share)
    }
  }

  /** Saves and writes dead-letter records in the background. The share-partition's timer retries failures. */
  #startBackgroundWork(share: LeaderSharePartition): void {
    const { background } = this.#deps
    if (this.#nextSave === undefined && this.#lingeringCount === 0 && share.isSaveDue())
      background.spawn('save-shares', async () => this.save())
    if (this.#deadLettering.has(share) || share.state.nextToDeadLetter() === undefined) return
    this.#deadLettering.add(share)
    background.spawn('dead-letters', async (signal) => {
      await writeDeadLetters(this.#deps, { share, config: () => this.config(), signal })
      this.#deadLettering.delete(share)
    })
  }

  async #saveAll(): Promise<void> {
    // Yield first, so that a request's acknowledgements and the records it then acquires share one write.
    const { clock } = this.#deps.ports
    await sleep(clock, 0)
    if (this.#readCount > 0)
      await this.#readEnded.until(() => this.#readCount === 0, {
        timeout: { clock, ms: readWaitMs },
      })
    this.#nextSave = undefined
    const due = this.shares().filter((share) => share.isSaveDue())
    if (due.length === 0) return
    const saves = due.map((share) => ({ share, save: share.beginSave() }))
    const partitions = saves.map(({ save }) => save)
    const usesPermits = saves.some(
      ({ share, save }) => share.needsPermits() || save.keptPermitCount !== undefined,
    )
    const request = {
      groupId: this.#groupId,
      partitions,
      ...(usesPermits && { limits: this.#limits() }),
    }
    const saving = callShareCoordinator(this.#deps, this.#groupId, () => ({
      api: 'save-share-state',
      request,
    }))
    this.#saving = saving
    const outcome = await saving
    for (const [index, { share, save }] of saves.entries()) {
      const { partitions: results, grantedCounts, busyKeys } = outcome.ok ? outcome.value : {}
      const error = outcome.ok
        ? results?.[index]?.error
        : { code: outcome.code, message: outcome.message }
      share.completeSave(save, error, grantedCounts?.[index], busyKeys?.[index])
    }
    if (
      usesPermits &&
      !this.#isAwaitingPermits &&
      this.shares().some(({ permits }) => permits.isWanting)
    ) {
      this.#isAwaitingPermits = true
      this.#deps.background.spawn('await-permits', async (signal) => this.#awaitPermits(signal))
    }
  }

  /** Requests permits again once the coordinator has some. The wait is a separate request, so that it delays no save. */
  async #awaitPermits(signal: AbortSignal): Promise<void> {
    const groupId = this.#groupId
    const request = { groupId, partitions: [], limits: this.#limits(), waitMsMax: permitWaitMs }
    const call = { api: 'save-share-state', request } as const
    const { clock } = this.#deps.ports
    const untilMs = clock.nowMs() + 2 * permitWaitMs
    const outcome = await callShareCoordinator(this.#deps, groupId, () => call, untilMs)
    if (!outcome.ok) await sleep(clock, readRetryMs, signal)
    this.#isAwaitingPermits = false
    if (signal.aborted) return
    for (const share of this.shares()) {
      share.permits.askAgain()
      if (share.isOwned()) this.#startBackgroundWork(share)
    }
  }

  #limits(): ShareLimits {
    const config = this.config()
    return {
      brokerId: this.#deps.identity.nodeId,
      concurrency: config['sluice.share.concurrency'],
      rateMax: config['sluice.share.rate.max'],
      rateIntervalMs: config['sluice.share.rate.interval.ms'],
    }
  }
}

const notLeader: ItemError = {
  code: 'NOT_LEADER_OR_FOLLOWER',
  message: 'the partition leader has changed',
}
