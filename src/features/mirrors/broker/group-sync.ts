/**
 * One round of copying committed offsets from the source, for the topics that are not promoted yet. They are committed
 * like an admin client's: without the source's leader epoch, and never for a group that has members in this cluster.
 *
 * A round keeps no state for the next one. It reads the local offsets first, which fences all earlier rounds, and only
 * then reads the source's. So no commit can replace an offset with one that was read from the source earlier.
 */
import { assert } from '../../../base/assert.ts'
import { partitionIndex, partitionKey } from '../../../base/id.ts'
import {
  type ErrorCode,
  isRetriable,
  type ItemError,
} from '../../../protocol/core/api/error-code.ts'
import { type LocalOffset } from '../core/api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { mirrorStateAt, topicsOfMirror } from '../../../cluster/metadata/core/image/mirrors.ts'
import { type MirroredTopicRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import { offsetDifference, type OffsetPair, planCommit } from '../core/group-offsets.ts'
import { type Matches } from '../core/names.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { shareGroupsProblem } from '../core/missing-positions.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { createOffsetsTopic, LocalOffsets, noCoordinator } from './local-offsets.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { type MirrorReports } from './reports.ts'
import { partitionName, type SourceCluster, type SourceMetadata } from './source-cluster.ts'
import { orFault, type SourceLink } from './source-link.ts'
import {
  type SourceOffset,
  fetchListedOffsets,
  fetchOffsets,
  type SourceOffsets,
} from './source-scan.ts'

export interface GroupSyncResult {
  readonly problems: readonly string[]
  /** The first of the problems that are failures, not limits of mirroring. */
  readonly failures: readonly string[]
  /**
   * Whether all offsets of a topic were read in both clusters, and were either copied or permanently rejected by the
   * coordinator.
   */
  readonly isComplete: (topic: string) => boolean
  /** Differences for the sealed topics. A difference without a topic applies to all of them. */
  readonly differences: readonly MirrorDifference[]
  readonly reports: MirrorReports['reports']
}

export interface SyncRequest {
  readonly source: SourceCluster
  readonly layout: SourceMetadata
  readonly matches: Matches
  /** The names of the topics whose promotion this round completes. */
  readonly sealed: ReadonlySet<string>
}

const groupConcurrencyMax = 16
const reportedCountMax = 10
/** The errors with which a group that has members rejects an admin commit. */
const activeGroupErrors: readonly ErrorCode[] = [
  'UNKNOWN_MEMBER_ID',
  'ILLEGAL_GENERATION',
  'REBALANCE_IN_PROGRESS',
]

interface SourceGroups {
  /** A group that was deleted at the source has an empty list. */
  readonly offsets: SourceOffsets
  readonly shareGroups: readonly string[]
  /** The faults of brokers that did not respond. Their groups are absent. */
  readonly faults: readonly TransportFault[]
}

/** Each instance runs once. */
export class GroupSyncRound {
  readonly #deps: MirrorDeps
  readonly #sourceId: string
  readonly #request: SyncRequest
  /** The mirror topics whose source topic still exists, by name. */
  readonly #followed = new Map<string, MirroredTopicRecord>()
  /** Topics with an offset that could not be copied yet, such as one that a transaction is about to change. */
  readonly #pendingTopics = new Set<string>()
  /** Transient failures, which a later round may not hit. */
  readonly #failures: string[] = []
  /** For each group, why its coordinator rejects the source's offsets. */
  readonly #rejections = new Map<string, ItemError>()
  readonly #unreadable: MirrorDifference[] = []

  constructor(deps: MirrorDeps, sourceId: string, request: SyncRequest) {
    this.#deps = deps
    this.#sourceId = sourceId
    this.#request = request
  }

  /** An unresponsive broker in either cluster delays only the groups that it coordinates. */
  async run(): Promise<GroupSyncResult> {
    let [local, groups] = await this.#readBoth()
    const hasOffsets = groups.offsets.values().some((offsets) => offsets.length > 0)
    if (hasOffsets && !local.hasOffsetsTopic()) {
      await createOffsetsTopic(this.#deps)
      ;[local, groups] = await this.#readBoth()
    }
    for (const { message } of groups.faults)
      this.#failures.push(`Offsets of some groups are not copied: ${message}.`)
    await this.#findFollowed()
    await this.#forEachGroup(groups, local, async (groupId, pairs) =>
      this.#copy(groupId, pairs, local),
    )
    const differences: MirrorDifference[] = []
    if (this.#request.sealed.size > 0 && this.#failures.length === 0) {
      local = await LocalOffsets.read(this.#deps, this.#sourceId)
      differences.push(...(await this.#compare(groups, local)))
    }
    const shares = shareGroupsProblem(groups.shareGroups)
    const unreadable = [...this.#unreadable]
    if (groups.shareGroups.length > 0) unreadable.push({ kind: 'share-group', message: shares })
    return {
      problems: [...this.#problems(), ...unreadable.map(({ message }) => message)],
      failures: this.#failures.slice(0, reportedCountMax),
      isComplete: (topic) =>
        this.#failures.length === 0 && this.#followed.has(topic) && !this.#pendingTopics.has(topic),
      differences: [...differences, ...unreadable],
      reports: local.reports,
    }
  }

  async #readBoth(): Promise<readonly [LocalOffsets, SourceGroups]> {
    const { source, layout, matches } = this.#request
    const local = await LocalOffsets.read(this.#deps, this.#sourceId)
    return [
      local,
      await readSourceGroups(source, layout, { takes: matches, known: local.mirroredGroups() }),
    ]
  }

  /**
   * Must run after the offsets were read. A topic that is deleted or hidden at the source loses its offsets there, but
   * must keep them here.
   */
  async #findFollowed(): Promise<void> {
    const layout = await orFault(this.#request.source.fetchMetadata())
    if (layout instanceof TransportFault) {
      this.#failures.push(`Offsets are not copied: ${layout.message}.`)
      return
    }
    const { mirrors, topics } = this.#deps.metadata.current()
    for (const mirrored of topicsOfMirror(mirrors, this.#sourceId)) {
      const name = topics.get(mirrored.topicId)?.name ?? ''
      const atSource = layout.topics.get(name)
      if (
        mirrored.phase !== 'promoted' &&
        atSource !== undefined &&
        atSource.id === mirrored.sourceTopicId
      )
        this.#followed.set(name, mirrored)
    }
  }

  async #forEachGroup(
    groups: SourceGroups,
    local: LocalOffsets,
    visit: (groupId: string, pairs: readonly OffsetPair[]) => Promise<void> | void,
  ): Promise<void> {
    await mapBounded(groupConcurrencyMax, [...groups.offsets], async ([groupId, offsets]) => {
      if (typeof offsets === 'string') {
        this.#recordUnreadable(groupId, offsets)
        return
      }
      const localOffsets = local.of(groupId)
      if (localOffsets === undefined) this.#fail(groupId, noCoordinator.message)
      else await visit(groupId, this.#pairs(groupId, offsets, localOffsets, local.reports))
    })
  }

  #pairs(
    groupId: string,
    source: readonly SourceOffset[],
    local: readonly LocalOffset[],
    reports: MirrorReports['reports'],
  ): readonly OffsetPair[] {
    const { mirrors, topics } = this.#deps.metadata.current()
    const named = local.map((one) => ({ ...one, topic: topics.get(one.topicId)?.name ?? '' }))
    const localByName = new Map(named.map((one) => [partitionName(one), one]))
    const sourceByName = new Map(source.map((one) => [partitionName(one), one]))
    const all = new Map<string, SourceOffset | (typeof named)[number]>([
      ...localByName,
      ...sourceByName,
    ])
    return [...all].flatMap(([name, { topic, partition: index }]) => {
      const topicId = this.#followed.get(topic)?.topicId
      if (topicId === undefined || index < 0) return []
      const partition = partitionIndex(index)
      const { halt, cut } = mirrorStateAt(mirrors, { topicId, partition })
      const endOffset =
        cut?.endOffset ?? reports.get(partitionKey({ topicId, partition }))?.highWatermark
      if (halt?.reason === 'diverged' || endOffset === undefined) return []
      const { offset, metadata } = sourceByName.get(name) ?? {}
      if (offset === undefined && metadata !== undefined) {
        this.#pendingTopics.add(topic)
        return []
      }
      const atSource = offset === undefined ? undefined : { offset, metadata: metadata ?? '' }
      return [
        {
          groupId,
          topic,
          topicId,
          partition,
          endOffset,
          source: atSource,
          local: localByName.get(name),
        },
      ]
    })
  }

  async #copy(groupId: string, pairs: readonly OffsetPair[], local: LocalOffsets): Promise<void> {
    const partitions = pairs.flatMap((pair) => {
      const item = planCommit(pair, this.#request.sealed.has(pair.topic))
      assert(
        (item?.offset ?? 0) <= pair.endOffset,
        'a mirrored offset is within the mirrored records',
      )
      return item ?? []
    })
    const error = partitions.length === 0 ? undefined : await local.commit(groupId, partitions)
    if (error === undefined) return
    if (isRetriable(error.code) && !activeGroupErrors.includes(error.code))
      this.#fail(groupId, error.message)
    else this.#rejections.set(groupId, error)
  }

  /** Compares the source's offsets with the local ones after this round's commits. */
  async #compare(groups: SourceGroups, local: LocalOffsets): Promise<readonly MirrorDifference[]> {
    if (!local.isComplete())
      this.#failures.push('Offsets cannot be compared: a group coordinator here is unavailable.')
    const differences: MirrorDifference[] = []
    await this.#forEachGroup(groups, local, (groupId, pairs) => {
      const rejection = this.#rejections.get(groupId)
      const hasMembers = rejection !== undefined && activeGroupErrors.includes(rejection.code)
      const reason = hasMembers ? 'The group has members here.' : rejection?.message
      for (const pair of pairs) {
        const difference = this.#request.sealed.has(pair.topic) && offsetDifference(pair, reason)
        if (difference !== false && difference !== undefined) differences.push(difference)
      }
    })
    return differences.toSorted((one, other) => (one.message < other.message ? -1 : 1))
  }

  #recordUnreadable(group: string, error: string): void {
    if (error !== 'GROUP_AUTHORIZATION_FAILED') this.#fail(group, `the source returned ${error}.`)
    else if (!this.#unreadable.some((one) => one.group === group)) {
      const message = `The offsets of group ${group} cannot be read at the source: ${error}. The mirror needs the Describe permission on the group.`
      this.#unreadable.push({ kind: 'offset', group, message })
    }
  }

  #fail(groupId: string, reason: string): void {
    this.#failures.push(`Offsets of ${groupId} are not copied: ${reason}`)
  }

  #problems(): readonly string[] {
    const active: string[] = []
    const failed = [...this.#failures]
    for (const [groupId, { code, message }] of this.#rejections)
      if (activeGroupErrors.includes(code)) active.push(groupId)
      else failed.push(`Offsets of ${groupId} are not copied: ${message}`)
    const moreCount = failed.length - reportedCountMax
    const members = `Offsets are not copied for groups that have members here: ${summarizeNames(active.toSorted())}.`
    return [
      ...failed.slice(0, reportedCountMax),
      ...(moreCount > 0 ? [`Offsets of ${moreCount} more groups are not copied.`] : []),
      ...(active.length > 0 ? [members] : []),
    ]
  }
}

/**
 * Reads the committed offsets of the source's groups from all its brokers. `known` lists groups that the source had
 * earlier. ListGroups also omits a group whose coordinator is moving, or that the mirror may not describe. So a group
 * counts as deleted only when its coordinator reports that it has no offsets.
 */
async function readSourceGroups(
  source: SourceCluster,
  metadata: SourceMetadata,
  { takes: matches, known }: { readonly takes: Matches; readonly known: readonly string[] },
): Promise<SourceGroups> {
  const faults: TransportFault[] = []
  const queryAll = async <T>(query: (link: SourceLink) => Promise<T>): Promise<readonly T[]> => {
    const links = [...metadata.brokers.values()].map((address) => source.link(address))
    const results: T[] = []
    for (const result of await Promise.all(links.map(async (link) => orFault(query(link)))))
      if (result instanceof TransportFault) faults.push(result)
      else results.push(result)
    return results
  }
  const listed = await queryAll(async (link) => fetchListedOffsets(link, matches))
  const offsets = new Map(listed.flatMap((one) => [...one.offsets]))
  const unlisted = known.filter((group) => matches(group) && !offsets.has(group))
  if (faults.length === 0 && unlisted.length > 0) {
    const responses = await queryAll(async (link) => fetchOffsets(link, unlisted))
    for (const group of unlisted) {
      const found = responses.map((one) => one.get(group) ?? 'NOT_COORDINATOR')
      const result = found.find((one) => one !== 'NOT_COORDINATOR') ?? 'NOT_COORDINATOR'
      offsets.set(group, result === 'GROUP_ID_NOT_FOUND' ? [] : result)
    }
  }
  return { offsets, shareGroups: listed.flatMap((one) => one.shareGroups).toSorted(), faults }
}
