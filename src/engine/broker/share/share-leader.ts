/**
 * Handles share fetches on the partition leader, like Kafka's SharePartitionManager. It applies the acknowledgements,
 * waits for and acquires records, and responds once all changes are saved.
 *
 * Invariants:
 * - An acknowledgement is confirmed, and a record delivered, only after the share coordinator has stored the change
 *   under this broker's claim. A deposed leader therefore delivers nothing.
 * - Acquired records that cannot be sent are released without counting as a delivery.
 */
import { type ItemError, type Outcome, reject } from '../../../core/api/error-code.ts'
import { type Isolation } from '../../../core/api/fetch.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import {
  type OffsetRange,
  type PartitionShare,
  type PartitionShared,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from '../../../core/api/share-groups.ts'
import { dynamicSetting } from '../../../core/config/effective-config.ts'
import { type GroupConfig } from '../../../core/config/group-settings.ts'
import { partitionKey } from '../../../core/replica/fetch-plan.ts'
import { type HandOut, type FetchBudget, hasBudget } from '../../../core/replica/share/hand-out.ts'
import { type Holder } from '../../../core/replica/share/share-partition.ts'
import { Notifier } from '../../runtime/bell.ts'
import { type BrokerDeps } from '../broker-parts.ts'
import { LedGroup } from './led-group.ts'
import { LedShare } from './led-share.ts'

/** After a disconnect, a member's locks expire this soon unless it renews them over another connection. */
const comeBackMs = 3000
/** The limits of an SDK worker's lock duration. */
const lockBoundsMs = { min: 1000, max: 3_600_000 }
/** The retry interval for records that exist but are not readable yet, such as remote records. */
const readAgainMs = 50
/** The part of a request's timeout that is reserved for the save. */
const saveMarginMs = 250

/** The progress of one partition of a request. */
interface Visit {
  readonly entry: PartitionShare
  readonly share: LedShare | undefined
  error: ItemError | undefined
  acknowledgeError: ItemError | undefined
  lost: readonly OffsetRange[]
  given: HandOut | undefined
  /** The state version that must be saved before responding, or 0 for none. */
  version: number
}

/** A request and the values derived from it and from the group's settings. */
interface ShareCall {
  readonly request: ShareFetchRequest
  readonly context: RequestContext
  readonly holder: Holder
  readonly isolation: Isolation
}

export class ShareLeader {
  readonly #deps: BrokerDeps
  readonly #groups = new Map<string, LedGroup>()
  readonly #lines = new WeakMap<AbortSignal, number>()
  #lineCount = 0

  constructor(deps: BrokerDeps) {
    this.#deps = deps
  }

  async fetch(
    request: ShareFetchRequest,
    context: RequestContext,
  ): Promise<Outcome<ShareFetchResponse>> {
    const { groupId, memberId, partitions } = request
    if (groupId === '' || memberId === '')
      return reject('INVALID_REQUEST', 'A share fetch requires a group ID and a member ID.')
    if (new Set(partitions.map(partitionKey)).size < partitions.length)
      return reject('INVALID_REQUEST', 'A share fetch must not list a partition twice.')
    const forgetIfUnused = (): void => {
      if (this.#groups.get(groupId)?.isUnused === true) this.#groups.delete(groupId)
    }
    const group = this.#groups.get(groupId) ?? new LedGroup(this.#deps, groupId, forgetIfUnused)
    this.#groups.set(groupId, group)
    group.userCount += 1
    try {
      const call = this.#callOf(request, context, group.config())
      const responses = await this.#serve(group, call)
      return { ok: true, value: { lockMs: call.holder.lockMs, partitions: responses } }
    } finally {
      group.userCount -= 1
      forgetIfUnused()
    }
  }

  async #serve(group: LedGroup, call: ShareCall): Promise<readonly PartitionShared[]> {
    const { request, context, holder, isolation } = call
    const opened = await group.open(request.partitions, isolation, context)
    const visits = request.partitions.map((entry, at) => visitOf(entry, opened[at]))
    for (const visit of visits) acknowledge(visit, holder, group.config())
    const left = request.isLeaving === true ? group.shares() : []
    for (const share of left) {
      share.state.leave(holder.memberId, share.rules())
      share.touched()
    }
    if (request.recordCountMax > 0 && request.isLeaving !== true)
      await this.#take(group, visits, call)
    const isUnsaved = ({ share, version }: Visit): boolean =>
      share?.whyUnsaved(version) !== undefined
    if (left.length > 0 || visits.some(isUnsaved)) await group.save()
    return visits.flatMap((visit) => responseOf(visit, call))
  }

  /** Acquires records, waiting if none is available. */
  async #take(
    group: LedGroup,
    visits: readonly Visit[],
    { request, context, holder, isolation }: ShareCall,
  ): Promise<void> {
    const { ports, metadata, viewer } = this.#deps
    const { clock } = ports
    const untilMs = Math.min(context.deadlineAtMs - saveMarginMs, clock.nowMs() + request.waitMsMax)
    const bytesMax = dynamicSetting(metadata.current(), viewer, 'fetch.max.bytes')
    const budget: FetchBudget = {
      holder,
      takesWholeBatches: request.takesWholeBatches === true,
      leftCount: request.recordCountMax,
      leftBytes: Math.max(1, Math.min(request.bytesMax, bytesMax)),
    }
    // Serve the least recently served partition first, so that a busy one cannot starve the others.
    const wanted = visits
      .filter(({ entry }) => entry.wantsNothing !== true)
      .sort((one, other) => (one.share?.servedAtMs ?? 0) - (other.share?.servedAtMs ?? 0))
    const shares = wanted.flatMap(({ share }) => share ?? [])
    const ringCount = (): number => shares.reduce((sum, share) => sum + share.ringCount, 0)
    const hasRecords = (): boolean => shares.some((share) => share.hasRecords(isolation))
    for (;;) {
      // An acquisition has to wait for the next save anyway. Waiting first lets acknowledgements free more in-flight
      // slots for one large response. Acquiring after each acknowledgement would make responses ever smaller.
      if (hasRecords()) await group.afterSave()
      const seenCount = ringCount()
      for (const visit of wanted)
        if (hasBudget(budget) && visit.share?.hasRecords(isolation) === true)
          await takeFrom(visit, { budget, isolation, context })
      const hasNews =
        budget.leftCount < request.recordCountMax ||
        wanted.some(({ error }) => error !== undefined) ||
        shares.some((share) => !share.isLed())
      const leftMs = untilMs - clock.nowMs()
      if (hasNews || leftMs <= 0 || context.signal?.aborted === true) return
      if (this.#deps.background.isClosing) return
      const isStuck = hasRecords()
      const ms = !isStuck ? leftMs : ringCount() === seenCount ? Math.min(leftMs, readAgainMs) : 0
      const wait = { ...(context.signal && { signal: context.signal }), timeout: { clock, ms } }
      await Notifier.any(
        shares.map(({ changed }) => changed),
        wait,
      )
    }
  }

  #callOf(request: ShareFetchRequest, context: RequestContext, config: GroupConfig): ShareCall {
    const { memberId, worker } = request
    const lockMs =
      worker === undefined
        ? config['share.record.lock.duration.ms']
        : Math.min(lockBoundsMs.max, Math.max(lockBoundsMs.min, worker.lockMs))
    const ofGroup =
      config['share.isolation.level'] === 'read_committed' ? 'committed' : 'uncommitted'
    const line = this.#lineOf(context.connection)
    const holder = { memberId, isWorker: worker !== undefined, lockMs, line }
    return { request, context, holder, isolation: worker?.isolation ?? ofGroup }
  }

  /** Assigns an ID to a connection. When the connection closes, the locks with that ID expire early. */
  #lineOf(connection: AbortSignal | undefined): number {
    if (connection === undefined) return 0
    const known = this.#lines.get(connection)
    if (known !== undefined) return known
    const line = ++this.#lineCount
    this.#lines.set(connection, line)
    const hurry = (): void => {
      if (this.#deps.background.isClosing) return
      const atMs = this.#deps.ports.clock.nowMs() + comeBackMs
      for (const share of [...this.#groups.values()].flatMap((group) => group.shares())) {
        share.state.hurry(line, atMs)
        share.touched()
      }
    }
    connection.addEventListener('abort', hurry, { once: true })
    return line
  }
}

function visitOf(entry: PartitionShare, opened: LedShare | ItemError | undefined): Visit {
  const [share, error] = opened instanceof LedShare ? [opened, undefined] : [undefined, opened]
  return { entry, share, error, acknowledgeError: error, lost: [], given: undefined, version: 0 }
}

function acknowledge(visit: Visit, holder: Holder, config: GroupConfig): void {
  const { share } = visit
  const words = visit.entry.acknowledgements
  if (share === undefined) return
  share.meet(holder.memberId)
  visit.acknowledgeError = validateAcks(
    words,
    holder.isWorker || config['share.renew.acknowledge.enable'],
  )
  const versionBefore = share.state.version
  if (visit.acknowledgeError === undefined && words.length > 0) {
    const rules = share.rules()
    visit.lost = words.flatMap((word) => share.state.acknowledge(word, holder, rules))
    // Wait for a save even if nothing changed, because an earlier attempt may have applied the change without saving
    // it.
    if (words.some(({ type }) => type !== 'renew')) visit.version = share.state.version
  }
  if (share.state.version !== versionBefore || share.isSaveDue()) share.touched()
}

function validateAcks(
  words: PartitionShare['acknowledgements'],
  mayRenew: boolean,
): ItemError | undefined {
  const code = 'INVALID_REQUEST'
  if (words.some(({ first, last }) => first > last))
    return { code, message: 'The last offset of an acknowledgement is below its first offset.' }
  if (mayRenew || words.every(({ type }) => type !== 'renew')) return undefined
  return { code, message: 'The group has share.renew.acknowledge.enable=false.' }
}

async function takeFrom(
  visit: Visit,
  how: Pick<ShareCall, 'isolation' | 'context'> & { readonly budget: FetchBudget },
): Promise<void> {
  const { share } = visit
  if (share === undefined) return
  const { given, error } = await share.handOut(how.budget, how.isolation, how.context)
  if (given.acquired.length === 0) {
    visit.error = error
    return
  }
  visit.given = given
  visit.version = share.state.version
}

/** Builds a partition's response, if it has anything to report. Releases acquired records that cannot be sent. */
function responseOf(visit: Visit, { holder, context }: ShareCall): readonly PartitionShared[] {
  const { entry, share, lost } = visit
  const unsaved = share?.whyUnsaved(visit.version)
  let { given } = visit
  if (share && given && (unsaved !== undefined || context.signal?.aborted === true)) {
    for (const range of given.acquired)
      share.state.acknowledge({ ...range, type: 'return' }, holder, share.rules())
    share.touched()
    given = undefined
  }
  const hasWords = entry.acknowledgements.length > 0
  const error = entry.wantsNothing === true ? undefined : (visit.error ?? unsaved)
  const acknowledgeError = hasWords ? (visit.acknowledgeError ?? unsaved) : undefined
  if (!hasWords && error === undefined && given === undefined) return []
  const { topicId, partition } = entry
  const { acquired = [], records = [] } = given ?? {}
  const errors = { ...(error && { error }), ...(acknowledgeError && { acknowledgeError }) }
  return [{ topicId, partition, ...errors, lost, acquired, records }]
}
