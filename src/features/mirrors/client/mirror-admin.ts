/** Implements `admin.mirrors`: starts, inspects, promotes and stops the mirroring of topics from another cluster. */
import {
  type AlterMirrorRequest,
  type MirroredTopicStatus,
  type MirrorStatus,
  type StartMirrorResponse,
} from '../core/api/mirrors.ts'
import { type SourceCredentials, type SourceTls } from '../../../protocol/core/api/mirror-state.ts'
import { isMissingPosition } from '../core/missing-positions.ts'
import { parseNames } from '../core/names.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { promotionResult, type PromotionResult } from '../core/promotion-result.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ignoreIfAlreadyApplied } from '../../../client/cluster/lost-response.ts'
import { checkFields, checkSelector } from '../../../client/option-checks.ts'
import { type CallOptions } from '../../../client/records.ts'
import { type Deadline, deadlineOf, remainingMs } from '../../../client/cluster/deadline.ts'

const mirrorFields: readonly (keyof NewMirror)[] = [
  'from',
  'topics',
  'except',
  'groups',
  'copiesAcls',
  'bytesPerSecondMax',
  'syncMs',
  'credentials',
  'tls',
]

/** Settings of a mirror. Patterns match whole names and may be comma-separated: `orders,audit\..*`. */
export interface NewMirror {
  /** Bootstrap brokers of the source cluster, as comma-separated `host:port`. */
  readonly from: string
  /** Pattern of the topics to mirror, including matching topics created later. */
  readonly topics: string
  /** Pattern of the topics to exclude. Default: none. */
  readonly except?: string
  /** Pattern of the groups whose offsets are mirrored. Default: all. An empty string selects none. */
  readonly groups?: string
  /** Whether ACLs are mirrored. Default true. */
  readonly copiesAcls?: boolean
  /** Throughput limit across all brokers, in bytes per second. Default: no limit. */
  readonly bytesPerSecondMax?: number
  /** Interval between scans of the source's topics, groups and ACLs, in ms. Default 5000. */
  readonly syncMs?: number
  /**
   * SASL credentials. Default: none. A literal `password` is stored in the metadata log in clear text. To avoid that, give a reference
   * that each broker resolves: `${env:NAME}`, `${file:PATH}` or `${file:PATH:KEY}`, within the brokers' `mirror.secrets.*` settings.
   * OAUTHBEARER also takes `extensions`, a list of `{ name, value }`, and `tokenCa`, the PEM certificates of the CA of `tokenUrl`.
   */
  readonly credentials?: SourceCredentials
  /**
   * TLS settings, as PEM strings. `{}` trusts the CAs that Node.js trusts. Each string can be a reference, as in
   * `credentials`. Default: plaintext connections.
   */
  readonly tls?: Partial<SourceTls>
}

/** Selects a mirror. */
export interface MirrorSelector extends CallOptions {
  /** The mirror's bootstrap address or source cluster ID. Optional if there is only one mirror. */
  readonly from?: string
}

/** Options of `promote`. */
export interface PromoteOptions extends MirrorSelector {
  /** Pattern of the topics to promote. Default: all, which ends the mirror. */
  readonly topics?: string
  /** Promotes immediately: records not yet mirrored are left behind, and open transactions are aborted. Default false. */
  readonly now?: boolean
  /** Promotes although the source has share groups or may hide groups, whose positions are not mirrored. Default false. */
  readonly force?: boolean
  /** Called periodically with the reason that the promotion is waiting. */
  readonly onWaiting?: (reason: string) => void
}

const readinessPollMs = 1000
const promotionPollMs = 200

/**
 * Manages mirrors. Available as `client.admin.mirrors`. Every call accepts `signal` and `timeoutMs`, and rejects with
 * `SluiceError`.
 */
export class MirrorAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /**
   * Creates read-only mirror topics and replicates the source's records, preserving offsets, until the topics are
   * promoted. If the source already has a mirror, replaces its settings. `INVALID_CONFIG` if the source cannot be
   * queried or no topic matches; `TOPIC_ALREADY_EXISTS` if a topic name is in use in this cluster.
   *
   * @example
   * await client.admin.mirrors.start({ from: 'kafka:9092', topics: 'orders.*' })
   */
  async start(mirror: NewMirror, options: CallOptions = {}): Promise<StartMirrorResponse> {
    checkFields('mirrors.start', mirror, mirrorFields)
    const { credentials, tls, groups = '.*', copiesAcls = true, syncMs = 5000, ...rest } = mirror
    const sasl = credentials !== undefined && { login: credentials }
    const encrypted = tls !== undefined && { tls: { checksHost: true, ...tls } }
    const settings = { ...rest, groups, copiesAcls, syncMs, ...sasl, ...encrypted }
    const deadline = this.#deadline(options)
    return requestAnyBroker(this.#cluster, 'start-mirror', { settings }, { deadline })
  }

  /** Lists the mirrors, with the current state of each partition as reported by its leader and the source. */
  async list(options: CallOptions = {}): Promise<readonly MirrorStatus[]> {
    return this.#describe(this.#deadline(options))
  }

  /** Describes one mirror. `RESOURCE_NOT_FOUND` if it does not exist. */
  async describe(choice: MirrorSelector = {}): Promise<MirrorStatus> {
    return selectMirror(await this.list(choice), choice.from)
  }

  /**
   * Promotes mirror topics to regular topics. Stop the source's producers and consumers first. The call waits until
   * there is no lag, no transaction is open and the source's end offsets have been stable for one second; without
   * `timeoutMs` it waits indefinitely. The cluster then applies the source's settings, ACLs and committed offsets once
   * more and compares both sides. `differences` in the result lists everything that differs or could not be compared. A
   * repeated call returns the same list. `INVALID_REQUEST` for a stopped partition, and without `force` or `now` if
   * the positions of some groups cannot be mirrored.
   */
  async promote(options: PromoteOptions = {}): Promise<PromotionResult> {
    checkSelector('mirrors.promote', options, ['from', 'topics', 'now', 'force', 'onWaiting'])
    const { now = false, force = false, topics: pattern, signal } = options
    checkType('mirrors.promote', { now, force }, 'boolean')
    if (pattern !== undefined) checkType('mirrors.promote', { topics: pattern }, 'string')
    const callOptions = signal === undefined ? {} : { signal }
    const deadline = deadlineOf(this.#cluster.ports.clock, options, Infinity)
    const pollUntil = async (
      waitsFor: (mirror: MirrorStatus) => string | undefined,
      requestOptions: {
        readonly from: string | undefined
        readonly pauseMs: number
        readonly findsTorn?: true
      },
    ): Promise<MirrorStatus> => {
      for (;;) {
        const all = await this.#describe(this.#deadline(callOptions), requestOptions.findsTorn)
        const mirror = filterTopics(selectMirror(all, requestOptions.from), pattern)
        const reason = waitsFor(mirror)
        if (reason === undefined) return mirror
        await this.#pause(reason, requestOptions.pauseMs, { deadline, options })
      }
    }
    const first = { from: options.from, pauseMs: readinessPollMs }
    const ready = await pollUntil(now ? () => undefined : readiness(force), first)
    const topics = pattern === undefined ? [] : ready.topics.map(({ name }) => name)
    const { sourceId } = ready
    await this.#alter({ sourceId, action: now ? 'promote-now' : 'promote', topics }, callOptions)
    // Topics that the mirror has created since then are not part of this promotion.
    const unfinished = (mirror: MirrorStatus): string | undefined =>
      notPromoted({
        ...mirror,
        topics: mirror.topics.filter(({ name }) => pattern === undefined || topics.includes(name)),
      })
    const afterPromotion = { from: sourceId, pauseMs: promotionPollMs }
    await pollUntil(unfinished, afterPromotion)
    // Polls again, because the next response may come from a broker that has not seen the promotion yet.
    const promoted = await pollUntil(unfinished, { ...afterPromotion, findsTorn: true })
    const selected = promoted.topics.filter(
      ({ name }) => pattern === undefined || topics.includes(name),
    )
    return promotionResult({ ...promoted, topics: selected }, ready.problems)
  }

  /**
   * Deletes the mirror topics that match a pattern and returns their names. The mirror recreates them from the source's
   * earliest offsets.
   */
  async restart(topics: string, choice: MirrorSelector = {}): Promise<readonly string[]> {
    checkType('mirrors.restart', { topics }, 'string')
    checkSelector('mirrors.restart', choice, ['from'])
    const mirror = filterTopics(await this.describe(choice), topics)
    const names = mirror.topics.map(({ name }) => name)
    return this.#alter({ sourceId: mirror.sourceId, action: 'restart', topics: names }, choice)
  }

  /**
   * Stops mirroring and deletes the stored source credentials. Mirror topics stay read-only, and `start` resumes from
   * their end offsets.
   */
  async stop(choice: MirrorSelector = {}): Promise<void> {
    checkSelector('mirrors.stop', choice, ['from'])
    const { sourceId } = await this.describe(choice)
    // A mirror without topics is removed when it stops.
    await this.#alter({ sourceId, action: 'stop', topics: [] }, choice).catch(
      ignoreIfAlreadyApplied('RESOURCE_NOT_FOUND'),
    )
  }

  async #describe(deadline: Deadline, findsTorn = false): Promise<readonly MirrorStatus[]> {
    return (await requestAnyBroker(this.#cluster, 'describe-mirrors', { findsTorn }, { deadline }))
      .mirrors
  }

  async #alter(request: AlterMirrorRequest, options: CallOptions): Promise<readonly string[]> {
    const deadline = this.#deadline(options)
    // A retried restart would delete the mirror topics that were recreated after the first attempt.
    const isIdempotent = request.action !== 'restart'
    return (
      await requestAnyBroker(this.#cluster, 'alter-mirror', request, { deadline, isIdempotent })
    ).topics
  }

  async #pause(
    reason: string,
    ms: number,
    { deadline, options }: { readonly deadline: Deadline; readonly options: PromoteOptions },
  ): Promise<void> {
    const { clock } = this.#cluster.ports
    if (remainingMs(clock, deadline) < ms)
      throw new SluiceError('TIMED_OUT', `The promotion is still waiting: ${reason}`)
    options.onWaiting?.(reason)
    await sleep(clock, ms, deadline.signal)
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}

/** Without this, a JavaScript caller's missing pattern would select every topic, and `now: 'false'` would count as true. */
function checkType(owner: string, values: object, type: 'string' | 'boolean'): void {
  const [name] = Object.entries(values).find(([, value]) => typeof value !== type) ?? []
  if (name !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', `${name} of ${owner} must be a ${type}`)
}

function selectMirror(all: readonly MirrorStatus[], from: string | undefined): MirrorStatus {
  const named = all.filter(
    (one) => from === undefined || [one.sourceId, one.from, ...one.from.split(',')].includes(from),
  )
  const busy = named.filter(({ topics }) => topics.some(({ phase }) => phase !== 'promoted'))
  const [first, second] = named.length > 1 && busy.length > 0 ? busy : named
  if (first !== undefined && second === undefined) return first
  const known = all.map((one) => one.from).join(' and ')
  if (first !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', `There are mirrors of ${known}: specify the source.`)
  const message =
    all.length === 0
      ? 'There is no mirror.'
      : `There is no mirror of ${from ?? ''}, only of ${known}.`
  throw new SluiceError('RESOURCE_NOT_FOUND', message)
}

/** Restricts a mirror's status to the topics that match a pattern. */
function filterTopics(mirror: MirrorStatus, pattern: string | undefined): MirrorStatus {
  if (pattern === undefined) return mirror
  const parsed = parseNames(pattern)
  if (!parsed.ok) throw new SluiceError(parsed.code, parsed.message)
  const topics = mirror.topics.filter(({ name }) => parsed.matches(name))
  if (topics.length > 0)
    return { ...mirror, topics, missing: mirror.missing.filter(parsed.matches) }
  const names = summarizeNames(mirror.topics.map(({ name }) => name))
  throw new SluiceError(
    'RESOURCE_NOT_FOUND',
    `No mirror topic matches ${pattern}. The mirror has ${names}.`,
  )
}

/** Returns a function that is called on each poll and says what the promotion is still waiting for. */
function readiness(isForced: boolean): (mirror: MirrorStatus) => string | undefined {
  let endsBefore = ''
  return ({ topics, missing, phase, from, problems }) => {
    const mirrored = partitionsOf(topics.filter((topic) => topic.phase === 'copying'))
    const ends = mirrored.map(({ sourceEndOffset }) => sourceEndOffset).join()
    const isStable = ends === endsBefore
    endsBefore = ends
    const stopped = mirrored.find(({ state }) => state === 'stopped')
    if (stopped !== undefined || (phase === 'stopped' && mirrored.length > 0)) {
      const what = stopped
        ? `${stopped.name} has stopped: ${stopped.message ?? ''}`
        : `The mirror of ${from} is stopped`
      throw new SluiceError(
        'INVALID_REQUEST',
        `${what}. To promote it in its current state, use --now.`,
      )
    }
    const gaps = problems.filter((problem) => isMissingPosition(problem))
    if (!isForced && mirrored.length > 0 && gaps.length > 0)
      throw new SluiceError(
        'INVALID_REQUEST',
        `Nothing was promoted, because consumers could skip or repeat records. ${gaps.join(' ')} Correct that at the source, or use --force and set the positions of those groups before they start.`,
      )
    const waiting = mirrored.find(({ state }) => state === 'waiting')
    if (waiting !== undefined) return `${waiting.name} is waiting: ${waiting.message ?? ''}.`
    // Only a running mirror creates topics, and it adds no partitions once a promotion has begun. The result lists any
    // others.
    const isSealed = (name: string): boolean =>
      topics.some((topic) => topic.name === name && topic.phase !== 'copying')
    const awaited = phase === 'running' ? missing.filter((name) => !isSealed(name)) : []
    if (awaited.length > 0)
      return `topics or partitions of ${summarizeNames(awaited)} are still missing. If this persists, see: sluice mirror status`
    const behind = mirrored.filter(({ state }) => state === 'behind').map(({ name }) => name)
    if (behind.length > 0) return `not all records of ${summarizeNames(behind)} are mirrored yet.`
    const open = mirrored.filter((one) => one.openTransactionCount > 0).map(({ name }) => name)
    if (open.length > 0) return `transactions are open in ${summarizeNames(open)}.`
    return isStable ? undefined : 'the source may still be receiving writes.'
  }
}

function notPromoted({ topics, problems }: MirrorStatus): string | undefined {
  const left = partitionsOf(topics.filter(({ phase }) => phase !== 'promoted'))
  const held = left.find(({ message }) => message !== undefined)
  if (held !== undefined) return `${held.name} is being promoted: ${held.message ?? ''}.`
  if (left.length === 0) return undefined
  return ['mirroring has ended, and the final group offsets are being applied.', ...problems].join(
    ' ',
  )
}

function partitionsOf(
  topics: readonly MirroredTopicStatus[],
): readonly (MirroredTopicStatus['partitions'][number] & { readonly name: string })[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((one) => ({ ...one, name: `${name}-${one.partition}` })),
  )
}
