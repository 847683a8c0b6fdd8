/**
 * The mirror coordinator does the work that is needed once per mirror, and is active on the live broker with the lowest
 * ID. It periodically scans the source's topics, ACLs and groups, and finishes a promotion with a scan that starts
 * after the topics are sealed. Two active coordinators are harmless: the controller decides everything except offsets,
 * and the group coordinators fence older commits.
 */
import { hiddenGroupsProblem } from '../core/missing-positions.ts'
import { topicId } from '../../../base/id.ts'
import { type NoteCopiesRequest } from '../core/api/mirrors.ts'
import { isSealed } from '../core/controller/alter.ts'
import { decideSyncMirror, findMirrorTopic } from '../core/controller/sync.ts'
import { topicsOfMirror } from '../../../cluster/metadata/core/image/mirrors.ts'
import {
  type MirroredTopicRecord,
  type MirrorRecord,
} from '../../../cluster/metadata/core/records/mirror.ts'
import { type MirrorSelection, parseSelection } from '../core/names.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { finishPromotion } from './final-check.ts'
import { type GroupSyncResult, GroupSyncRound } from './group-sync.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { liveBrokers } from './reports.ts'
import { SourceCluster, type SourceMetadata } from './source-cluster.ts'
import { orFault, unreachableMessage } from './source-link.ts'
import {
  checkHiddenGroups,
  describeQuotas,
  type SourceQuotas,
  type SourceScan,
  scanSource,
  syncRequestOf,
} from './source-scan.ts'

type HiddenGroups = SourceScan['leftOut']['differences']

const hiddenGroupsCheckMs = 60_000
const timeoutMs = 5000
const retryMs = 500
/** Limits the size of one controller decision, which stores a report for each topic. */
const promotionBatchMax = 20

export class MirrorCoordinator {
  readonly #deps: MirrorDeps
  readonly #mirror: MirrorRecord
  readonly #source: SourceCluster
  #problems: readonly string[] = []
  #hidden: { readonly checkedAtMs: number; readonly differences: HiddenGroups } = {
    checkedAtMs: -Infinity,
    differences: [],
  }
  #failures: readonly string[] = []
  #quotas: SourceQuotas | undefined

  constructor(deps: MirrorDeps, mirror: MirrorRecord) {
    this.#deps = deps
    this.#mirror = mirror
    this.#source = new SourceCluster(deps.ports, mirror.settings, mirror.sourceId)
  }

  /** Returns a message for each item that the last round could not copy. */
  problems(): readonly string[] {
    return this.#isActive() ? this.#problems : []
  }

  /** The problems that are failures. The others are limits of mirroring, such as quotas. */
  failures(): readonly string[] {
    return this.#isActive() && this.#mirror.phase === 'running' ? this.#failures : []
  }

  async run(signal: AbortSignal): Promise<void> {
    const { metadata, ports } = this.#deps
    const { clock } = ports
    const { settings, phase } = this.#mirror
    const timeout = phase !== 'stopped' && { timeout: { clock, ms: settings.syncMs } }
    while (!signal.aborted) {
      const sealed = this.#sealed()
      if (this.#isActive()) await this.#syncOnce(sealed, signal)
      if (sealed.length > 0) await sleep(clock, retryMs, signal)
      await metadata.published.until(() => this.#sealed().length > 0, { signal, ...timeout })
    }
  }

  close(): void {
    this.#source.close()
  }

  #reportProblems(problems: readonly string[], signal: AbortSignal): void {
    if (signal.aborted) return
    const { from } = this.#mirror.settings
    for (const reason of problems.filter((one) => !this.#problems.includes(one)))
      this.#deps.ports.telemetry.log('warn', 'mirror-partial', { from, reason })
    this.#problems = problems
  }

  #isActive(): boolean {
    const { metadata, identity, registrationState } = this.#deps
    return registrationState.isServing() && liveBrokers(metadata.current())[0] === identity.nodeId
  }

  #sealed(): readonly MirroredTopicRecord[] {
    const image = this.#deps.metadata.current()
    return topicsOfMirror(image.mirrors, this.#mirror.sourceId).filter((one) =>
      isSealed(image, one),
    )
  }

  /**
   * `sealed` must be determined before the call, so that a promotion acts on source state that was read after the
   * cutover.
   */
  async #syncOnce(sealed: readonly MirroredTopicRecord[], signal: AbortSignal): Promise<void> {
    const { settings, phase, sourceId } = this.#mirror
    const selection = parseSelection(settings)
    const isStopped = phase === 'stopped'
    const sourceMetadata = isStopped ? undefined : await orFault(this.#source.fetchMetadata())
    if (sourceMetadata === undefined || sourceMetadata instanceof TransportFault || !selection.ok) {
      this.#failures =
        sourceMetadata instanceof TransportFault ? [unreachableMessage(sourceMetadata)] : []
      this.#reportProblems(this.#failures, signal)
      const forced = sealed.filter(({ isNow }) => isNow || isStopped)
      const promoted = forced.map(({ topicId }) => ({
        topicId,
        sourceEnds: [],
        areGroupsBehind: true,
      }))
      await this.#promote({ promoted }, signal)
      return
    }
    const result = await orFault(this.#scan(sourceMetadata, selection, sealed.length > 0))
    const scan = result instanceof TransportFault ? undefined : result
    const problems =
      result instanceof TransportFault
        ? [unreachableMessage(result)]
        : await this.#syncTopics(result)
    const { topics } = this.#deps.metadata.current()
    const names = new Set(sealed.map(({ topicId }) => topics.get(topicId)?.name ?? ''))
    const round = {
      source: this.#source,
      layout: sourceMetadata,
      matches: selection.groups,
      sealed: names,
    }
    const groups = await new GroupSyncRound(this.#deps, sourceId, round).run()
    this.#failures = [...(scan?.missingCompanions ?? problems), ...groups.failures]
    // Report before the promotion is stored, so that its caller does not see the problems of an earlier scan.
    this.#reportProblems([...problems, ...groups.problems], signal)
    if (sealed.length > 0)
      await this.#finish(sealed, { sourceMetadata, names, scan, groups }, signal)
    if (scan === undefined || sealed.length > 0) this.#source.rotateBroker()
  }

  async #scan(
    sourceMetadata: SourceMetadata,
    selection: MirrorSelection,
    isFinal: boolean,
  ): Promise<SourceScan> {
    const { metadata } = this.#deps
    const { sourceId, settings } = this.#mirror
    // An existing mirror topic stays selected even if a changed pattern no longer matches it.
    const topics = (name: string): boolean =>
      selection.topics(name) || findMirrorTopic(metadata.current(), name)?.sourceId === sourceId
    const scan = await scanSource(sourceMetadata, { ...selection, topics }, settings.copiesAcls)
    // Stop after the first denial. The permission to describe quotas is optional, and each denial would add an entry to
    // the source's audit log.
    if (this.#quotas?.isReadable !== false) this.#quotas = await describeQuotas(sourceMetadata.link)
    const checksGroups = !settings.copiesAcls && settings.groups !== ''
    const hidden = checksGroups ? await this.#hiddenGroups(sourceMetadata, isFinal) : []
    const { problems, leftOut } = scan
    const differences = [...leftOut.differences, ...hidden]
    const hidesGroups =
      settings.groups !== '' && differences.some(({ message }) => message === hiddenGroupsProblem)
    return {
      ...scan,
      problems: [
        ...problems,
        ...(hidesGroups ? [hiddenGroupsProblem] : []),
        ...this.#quotas.problems,
      ],
      leftOut: { differences, problems: [...leftOut.problems, ...this.#quotas.problems] },
    }
  }

  /** Asks rarely, because each denial adds an entry to the source's audit log. */
  async #hiddenGroups({ link }: SourceMetadata, isFinal: boolean): Promise<HiddenGroups> {
    const nowMs = this.#deps.ports.clock.nowMs()
    if (isFinal || nowMs - this.#hidden.checkedAtMs >= hiddenGroupsCheckMs)
      this.#hidden = { checkedAtMs: nowMs, differences: await checkHiddenGroups(link) }
    return this.#hidden.differences
  }

  /**
   * Sends the scan to the controller if it would change anything. Returns a message for each item that is not copied.
   */
  async #syncTopics(scan: SourceScan): Promise<readonly string[]> {
    const { metadata, nodeConfig, ports, callController } = this.#deps
    const [{ problems }, request] = [scan, syncRequestOf(scan)]
    const image = metadata.current()
    const context = { newTopicId: () => topicId(ports.entropy.uuid()) }
    // The rules of other features can only reject a change, which the controller then reports.
    const dryRun = decideSyncMirror({ image, nodeConfig, features: [] }, request, context)
    if (dryRun.ok && dryRun.records.length === 0)
      return [...problems, ...dryRun.reply(image.offset).problems]
    const outcome = await callController('sync-mirror', request, ports.clock.nowMs() + timeoutMs)
    return [...problems, ...(outcome.ok ? outcome.value.problems : [outcome.message])]
  }

  /** Promotes the sealed topics that are ready. */
  async #finish(
    sealed: readonly MirroredTopicRecord[],
    { sourceMetadata, names, scan, groups }: FinalRound,
    signal: AbortSignal,
  ): Promise<void> {
    const isSealedName = (name: string): boolean => names.has(name)
    const starts = await this.#source.listOffsets(
      sourceMetadata,
      isSealedName,
      timeoutMs,
      'earliest',
    )
    const ends = await this.#source.listOffsets(sourceMetadata, isSealedName, timeoutMs)
    const context = { image: this.#deps.metadata.current(), scan, groups, starts, ends }
    const promoted = sealed.flatMap((topic) => finishPromotion(topic, context) ?? [])
    await this.#promote({ promoted, ...(scan && { survey: syncRequestOf(scan) }) }, signal)
  }

  async #promote(
    { promoted: all, ...rest }: Omit<NoteCopiesRequest, 'partitions'>,
    signal: AbortSignal,
  ): Promise<void> {
    const { callController, ports } = this.#deps
    for (let from = 0; from < all.length && !signal.aborted; from += promotionBatchMax) {
      const request = {
        ...rest,
        partitions: [],
        promoted: all.slice(from, from + promotionBatchMax),
      }
      const outcome = await callController('note-copies', request, ports.clock.nowMs() + timeoutMs)
      if (!outcome.ok) return
    }
  }
}

interface FinalRound {
  readonly sourceMetadata: SourceMetadata
  /** The names of the sealed topics. */
  readonly names: ReadonlySet<string>
  readonly scan: SourceScan | undefined
  readonly groups: GroupSyncResult
}
