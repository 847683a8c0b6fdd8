/**
 * Copies the offsets that groups have committed at the source, for the topics that are not promoted yet. They are committed here
 * as by an operator: without a leader epoch, which would be the source's, and never for a group that has members here.
 */
import { offset, partitionIndex, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type ErrorCode, type ItemError } from '../../core/api/error-code.ts'
import { copyAt } from '../../core/metadata/image/mirrors.ts'
import { takesOffset } from '../../core/mirror/group-offsets.ts'
import { type Matches, someOf } from '../../core/mirror/names.ts'
import { placeKey } from '../../core/mirror/status.ts'
import { TransportFault } from '../ports/fault.ts'
import { mapBounded } from '../runtime/gate.ts'
import { type MirrorParts } from './mirror-parts.ts'
import { gatherReports, type Reports } from './reports.ts'
import { type SourceCluster, type SourceLayout } from './source-cluster.ts'
import { orFault } from './source-link.ts'
import { askOffsets, type SourceOffset } from './survey.ts'

export interface GroupsSynced {
  readonly problems: readonly string[]
  /** Whether a topic has all offsets that the source had when it was asked, but for groups that have members here. */
  readonly isWhole: (topic: string) => boolean
}

interface WantedOffset {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly offset: number
  readonly metadata: string
}

/** One look at the source's groups. */
interface Round {
  readonly layout: SourceLayout
  readonly reports: Reports['reports']
  /** Topics of which a transaction is about to change an offset. */
  readonly unstable: Set<string>
  /** The offsets here are looked at even where the source's have not changed: they may have expired. */
  readonly isThorough: boolean
}

const timeoutMs = 3000
const groupsAtOnceMax = 16
const toldCountMax = 10
const thoroughEveryMs = 60_000
/** How a group that has members refuses the commit of an operator. */
const ofMembers: readonly ErrorCode[] = [
  'UNKNOWN_MEMBER_ID',
  'ILLEGAL_GENERATION',
  'REBALANCE_IN_PROGRESS',
]
const noCoordinator: ItemError = {
  code: 'COORDINATOR_NOT_AVAILABLE',
  message: 'its coordinator here does not answer.',
}

export class GroupSync {
  readonly #parts: MirrorParts
  readonly #sourceId: string
  /** By group and `placeKey`: what was wanted last. */
  #before = new Map<string, ReadonlyMap<string, number>>()
  #thoroughAtMs = 0

  constructor(parts: MirrorParts, sourceId: string) {
    this.#parts = parts
    this.#sourceId = sourceId
  }

  /** A broker of the source that does not answer holds up only its own groups. */
  async sync(source: SourceCluster, layout: SourceLayout, takes: Matches): Promise<GroupsSynced> {
    const answers = await Promise.all(
      [...layout.brokers.values()].map(async (address) =>
        orFault(askOffsets(source.link(address), takes)),
      ),
    )
    const faults = answers.filter((answer) => answer instanceof TransportFault)
    const told = answers.flatMap((one) => (one instanceof TransportFault ? [] : [one]))
    const groups = new Map(told.flatMap(({ offsets }) => [...offsets]))
    const request = { sourceId: this.#sourceId, aborted: [] }
    const { reports } = await gatherReports(this.#parts, request, timeoutMs)
    const nowMs = this.#parts.ports.clock.nowMs()
    const isThorough = nowMs >= this.#thoroughAtMs
    const round = { layout, reports, unstable: new Set<string>(), isThorough }
    if (isThorough) this.#thoroughAtMs = nowMs + thoroughEveryMs
    if (faults.length === 0)
      this.#before = new Map([...this.#before].filter(([group]) => groups.has(group)))
    const moved: string[] = []
    const failed = faults.map(({ message }) => `Offsets of some groups are not copied: ${message}.`)
    await mapBounded(groupsAtOnceMax, [...groups], async ([group, offsets]) => {
      const error: ItemError | undefined =
        typeof offsets === 'string'
          ? { code: 'UNKNOWN_SERVER_ERROR', message: `the source answers ${offsets}.` }
          : await this.#copy(group, offsets, round)
      if (error === undefined) return
      if (ofMembers.includes(error.code)) moved.push(group)
      else failed.push(`Offsets of ${group} are not copied: ${error.message}`)
    })
    const members = `Offsets are not copied for groups that have members here: ${someOf(moved.toSorted())}.`
    const shares = told.flatMap(({ shareGroups }) => shareGroups).toSorted()
    const untoldCount = failed.length - toldCountMax
    return {
      problems: [
        ...failed.slice(0, toldCountMax),
        ...(untoldCount > 0 ? [`Offsets of ${untoldCount} more groups are not copied.`] : []),
        ...(moved.length > 0 ? [members] : []),
        ...(shares.length > 0
          ? [
              `Share groups commit no offsets, so their positions are not copied: ${someOf(shares)}.`,
            ]
          : []),
      ],
      isWhole: (topic) => failed.length === 0 && !round.unstable.has(topic),
    }
  }

  async #copy(
    groupId: string,
    offsets: readonly SourceOffset[],
    round: Round,
  ): Promise<ItemError | undefined> {
    const before = this.#before.get(groupId)
    const wanted = offsets.flatMap((one) => this.#wanted(one, round) ?? [])
    const isNew = wanted.some((one) => before?.get(placeKey(one)) !== one.offset)
    if (wanted.length === 0 || (!isNew && !round.isThorough)) return undefined
    const error = await this.#commit(groupId, wanted, before)
    const now = wanted.map((one) => [placeKey(one), one.offset] as const)
    if (error === undefined) this.#before.set(groupId, new Map([...(before ?? []), ...now]))
    return error
  }

  /** Undefined for a partition that is no copy, or whose offsets are not the source's any more. */
  #wanted(at: SourceOffset, { layout, reports, unstable }: Round): WantedOffset | undefined {
    const { topicIds, mirrors } = this.#parts.metadata.current()
    const topicId = topicIds.get(at.topic)
    const topic = topicId === undefined ? undefined : mirrors.topics.get(topicId)
    if (topic?.sourceId !== this.#sourceId || topic.phase === 'promoted' || at.partition < 0)
      return undefined
    const place = { topicId: topic.topicId, partition: partitionIndex(at.partition) }
    const { halt, cut } = copyAt(mirrors, place)
    if (halt?.reason === 'diverged' || layout.topics.get(at.topic)?.id !== topic.sourceTopicId)
      return undefined
    const endOffset = cut?.endOffset ?? reports.get(placeKey(place))?.highWatermark
    if (at.offset === undefined) unstable.add(at.topic)
    if (at.offset === undefined || endOffset === undefined) return undefined
    return { ...place, offset: Math.min(at.offset, endOffset), metadata: at.metadata }
  }

  async #commit(
    groupId: string,
    wanted: readonly WantedOffset[],
    before: ReadonlyMap<string, number> | undefined,
  ): Promise<ItemError | undefined> {
    const { askBroker, identity, metadata, standing, ports } = this.#parts
    const finding = {
      api: 'find-coordinator',
      request: { type: 'group', keys: [groupId] },
    } as const
    const found = await askBroker(identity.nodeId, finding, timeoutMs)
    const to = found?.ok === true ? found.value.coordinators[0]?.nodeId : undefined
    if (to === undefined) return noCoordinator
    const places = wanted.map(({ topicId, partition }) => ({ topicId, partition }))
    const request = { groupId, partitions: places, isStableRequired: false }
    const local = await askBroker(to, { api: 'fetch-offsets', request }, timeoutMs)
    if (local?.ok !== true) return local ?? noCoordinator
    // A broker that was held up may not know that a topic is promoted, and that its groups have gone on.
    if (!standing.isCertain(ports.clock.nowMs())) return noCoordinator
    const { mirrors } = metadata.current()
    const localOffsets = new Map(
      local.value.partitions.map((one) => [placeKey(one), one.committed?.offset]),
    )
    const partitions = wanted
      .filter((one) =>
        takesOffset({
          wanted: one.offset,
          local: localOffsets.get(placeKey(one)),
          before: before?.get(placeKey(one)),
        }),
      )
      .filter(({ topicId }) => mirrors.topics.get(topicId)?.phase !== 'promoted')
      .map((one) => ({ ...one, offset: offset(one.offset) }))
    if (partitions.length === 0) return undefined
    // The commit may arrive after later ones, or after the promotion, when the group has gone on here.
    const goesBack = partitions.some((one) => one.offset < (localOffsets.get(placeKey(one)) ?? 0))
    const commit = { groupId, partitions, ...(!goesBack && { onlyForward: true as const }) }
    const done = await askBroker(to, { api: 'commit-offsets', request: commit }, timeoutMs)
    if (done?.ok !== true) return done ?? noCoordinator
    return done.value.partitions.find(({ error }) => error !== undefined)?.error
  }
}
