/**
 * The work that a mirror needs once, not for each partition. The broker in service with the lowest id does it: it looks at the
 * source's topics, access entries and groups again and again, and ends a promotion with a last copy of the groups' offsets. Two
 * that both believe to be the one do no harm: the controller decides on all but the offsets.
 */
import { offset, topicId } from '../../base/id.ts'
import { type NoteCopiesRequest } from '../../core/api/mirrors.ts'
import { isSealed } from '../../core/controller/mirrors/alter.ts'
import { decideSyncMirror, mirroredNamed } from '../../core/controller/mirrors/sync.ts'
import { topicsOfMirror } from '../../core/metadata/image/mirrors.ts'
import { type MirroredTopicRecord, type MirrorRecord } from '../../core/metadata/records/mirror.ts'
import { type Chosen, parseChoice } from '../../core/mirror/names.ts'
import { TransportFault } from '../ports/fault.ts'
import { sleep } from '../runtime/sleep.ts'
import { type GroupsSynced, GroupSync } from './group-sync.ts'
import { type MirrorParts } from './mirror-parts.ts'
import { liveBrokers } from './reports.ts'
import { SourceCluster, type SourceLayout } from './source-cluster.ts'
import { orFault, unreachedSentence } from './source-link.ts'
import { askQuotas, type SourceQuotas, survey } from './survey.ts'

const timeoutMs = 5000
const retryMs = 500

export class Steward {
  readonly #parts: MirrorParts
  readonly #mirror: MirrorRecord
  readonly #source: SourceCluster
  readonly #groups: GroupSync
  #problems: readonly string[] = []
  #quotas: SourceQuotas | undefined

  constructor(parts: MirrorParts, mirror: MirrorRecord) {
    this.#parts = parts
    this.#mirror = mirror
    this.#source = new SourceCluster(parts.ports, mirror.settings, mirror.sourceId)
    this.#groups = new GroupSync(parts, mirror.sourceId)
  }

  /** A sentence for each thing that the last look could not copy. */
  problems(): readonly string[] {
    return this.#isInCharge() ? this.#problems : []
  }

  async run(signal: AbortSignal): Promise<void> {
    const { metadata, ports } = this.#parts
    const { clock } = ports
    const { settings, phase } = this.#mirror
    const timeout = phase !== 'stopped' && { timeout: { clock, ms: settings.syncMs } }
    while (!signal.aborted) {
      const sealed = this.#sealed()
      if (this.#isInCharge()) this.#tell(await this.#look(sealed, signal), signal)
      if (sealed.length > 0) await sleep(clock, retryMs, signal)
      await metadata.published.until(() => this.#sealed().length > 0, { signal, ...timeout })
    }
  }

  close(): void {
    this.#source.close()
  }

  #tell(problems: readonly string[], signal: AbortSignal): void {
    if (signal.aborted) return
    const { from } = this.#mirror.settings
    for (const reason of problems.filter((one) => !this.#problems.includes(one)))
      this.#parts.ports.telemetry.log('warn', 'mirror-leaves-out', { from, reason })
    this.#problems = problems
  }

  #isInCharge(): boolean {
    const { metadata, identity, standing } = this.#parts
    return standing.isServing() && liveBrokers(metadata.current())[0] === identity.nodeId
  }

  #sealed(): readonly MirroredTopicRecord[] {
    const image = this.#parts.metadata.current()
    return topicsOfMirror(image.mirrors, this.#mirror.sourceId).filter((one) =>
      isSealed(image, one),
    )
  }

  async #look(
    sealed: readonly MirroredTopicRecord[],
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const chosen = parseChoice(this.#mirror.settings)
    const isStopped = this.#mirror.phase === 'stopped'
    const layout = isStopped ? undefined : await orFault(this.#source.layout())
    if (layout === undefined || layout instanceof TransportFault || !chosen.ok) {
      const left = sealed.filter(({ isNow }) => (isNow || isStopped) && !signal.aborted)
      await this.#promote(
        left.map(({ topicId }) => ({ topicId, sourceEnds: [], areGroupsBehind: true })),
      )
      return layout instanceof TransportFault ? [unreachedSentence(layout)] : []
    }
    const ofTopics = await orFault(this.#syncTopics(layout, chosen))
    const groups = await this.#groups.sync(this.#source, layout, chosen.groups)
    await this.#promote(await this.#finished(sealed, layout, groups))
    const problems = ofTopics instanceof TransportFault ? [unreachedSentence(ofTopics)] : ofTopics
    if (ofTopics instanceof TransportFault || sealed.length > 0) this.#source.doubt()
    return [...problems, ...groups.problems]
  }

  /** The controller hears of it only when something has changed. */
  async #syncTopics(layout: SourceLayout, chosen: Chosen): Promise<readonly string[]> {
    const { metadata, viewer, ports, askController } = this.#parts
    const { sourceId, settings } = this.#mirror
    // A copy goes on when the pattern is changed and no longer takes it.
    const topics = (name: string): boolean =>
      chosen.topics(name) || mirroredNamed(metadata.current(), name)?.sourceId === sourceId
    const { problems: ofSurvey, ...request } = await survey(
      layout,
      { ...chosen, topics },
      settings.copiesAcls,
    )
    // A login needs no right to see quotas, and each refusal would be a line in the source's audit.
    if (this.#quotas?.isTold !== false) this.#quotas = await askQuotas(layout.link)
    const problems = [...ofSurvey, ...this.#quotas.problems]
    const image = metadata.current()
    const facts = { newTopicId: () => topicId(ports.entropy.uuid()) }
    const tried = decideSyncMirror({ image, viewer }, request, facts)
    if (tried.ok && tried.records.length === 0)
      return [...problems, ...tried.reply(image.offset).problems]
    const outcome = await askController('sync-mirror', request, ports.clock.nowMs() + timeoutMs)
    return [...problems, ...(outcome.ok ? outcome.value.problems : [outcome.message])]
  }

  /** Returns the sealed topics that wait for nothing more. */
  async #finished(
    sealed: readonly MirroredTopicRecord[],
    layout: SourceLayout,
    groups: GroupsSynced,
  ): Promise<NoteCopiesRequest['promoted']> {
    const { topics } = this.#parts.metadata.current()
    const names = sealed.map(({ topicId }) => topics.get(topicId)?.name ?? '')
    const ends = await this.#source.ends(layout, (name) => names.includes(name), timeoutMs)
    return sealed.flatMap(({ topicId, sourceTopicId, isNow }, index) => {
      const name = names[index] ?? ''
      const { id, partitions = [] } = ends.get(name) ?? {}
      const known = partitions.flatMap(({ endOffset }) => endOffset ?? [])
      const isKnown = id === sourceTopicId && known.length === partitions.length
      const areGroupsBehind = !groups.isWhole(name)
      if (!isNow && (areGroupsBehind || !isKnown)) return []
      return [{ topicId, sourceEnds: isKnown ? known.map(offset) : [], areGroupsBehind }]
    })
  }

  async #promote(promoted: NoteCopiesRequest['promoted']): Promise<void> {
    const { askController, ports } = this.#parts
    if (promoted.length === 0) return
    await askController(
      'note-copies',
      { partitions: [], promoted },
      ports.clock.nowMs() + timeoutMs,
    )
  }
}
