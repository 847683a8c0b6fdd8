/**
 * Does the background work for one replica of a topic that uses the object store, one turn at a time. A leader claims the manifest, applies
 * retention to it, uploads, moves the local start, and sweeps. A follower keeps its copy of the manifest. Both learn the producers that they lack.
 *
 * Invariant: the local start moves only up to the end of a manifest that the store has acknowledged to this leader.
 */
import { type AgeOf, Ages } from '../../base/ages.ts'
import { assert } from '../../base/assert.ts'
import { offset } from '../../base/id.ts'
import { dynamicSetting, isStoreRequired } from '../../core/config/effective-config.ts'
import { EpochHistory } from '../../core/record/epoch-history.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { type ProducerState } from '../../core/replica/producer-state.ts'
import { planRetention } from '../../core/replica/segment-plan.ts'
import {
  bytesOf,
  emptied,
  endOf,
  type Manifest,
  notUploaded,
  type StoredObject,
  withObject,
  withStart,
  withTopic,
} from '../../core/tiered/manifest.ts'
import { type TierPolicy } from '../../core/tiered/policy.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { greater, lesser } from '../storage/log/run.ts'
import { type ManifestKeeper } from './manifest-keeper.ts'
import { type StoredPartition } from './stored-partition.ts'
import { Sweeper } from './sweeper.ts'
import { type TierParts } from './tier-parts.ts'
import { Uploader } from './uploader.ts'

export interface TierUpkeepParts extends TierParts {
  readonly partition: HostedPartition
  readonly stored: StoredPartition
  readonly keeper: ManifestKeeper
  /** Called when the manifest may have become known, or has changed. */
  readonly arrived: () => void
}

export class TierUpkeep {
  readonly sweeper: Sweeper
  readonly #parts: TierUpkeepParts
  readonly #uploader: Uploader
  /** The ages of local segments and of the last upload; asked about in each turn. */
  readonly #localAges = new Ages()
  /** The ages of objects; asked about each `log.retention.check.interval.ms`. */
  readonly #totalAges = new Ages()
  #retentionAtMs = 0
  /** The leader that has found nothing to empty. */
  #foundNothing: Leader | undefined
  /** The local start for which this follower has read the manifest. */
  #lookedAt = -1
  /** How often the log had been cut when this follower began to read the manifest last. */
  #lookedCutCount = 0
  /** The object whose index was found damaged last. */
  #damagedName: string | undefined

  constructor(parts: TierUpkeepParts) {
    this.#parts = parts
    this.sweeper = new Sweeper(parts, parts.stored.prefix)
    this.#uploader = new Uploader(parts, parts.partition, parts.stored, async (object) =>
      this.#producersAfter(object),
    )
  }

  /** One turn of a leader; true when the next is due at once. Rejects with `ObjectStoreFault`, `StorageFault` or `DeposedError`. */
  async lead(leader: Leader, policy: TierPolicy): Promise<boolean> {
    const { keeper, partition, time } = this.#parts
    if (policy.mode === 'emptying') return this.#empty(leader)
    this.#foundNothing = undefined
    const wasKnown = keeper.current() !== undefined
    let manifest = await this.#change(leader, (found) =>
      this.#retained(withTopic(found, keeper.topicFacts(leader)), leader, policy),
    )
    if (!wasKnown) this.#parts.arrived()
    await this.#learnProducers(manifest)
    const ageOf = this.#localAges.at(time.now())
    // First, so that a full disk gets room even if the store takes no more.
    await this.#moveLocalStart(leader, manifest, { policy, ageOf })
    const end = endOf(manifest)
    if (policy.mode === 'copying' && this.#isUploadDue(manifest, ageOf))
      manifest = await this.#upload(leader, manifest)
    this.#localAges.sweep()
    const hasUploaded = endOf(manifest) > end
    const hasMore = await this.#sweep(leader).catch((cause: unknown) => {
      // A store that refuses removals must not slow uploads down. The turn after the last upload tells of the fault.
      if (hasUploaded && cause instanceof ObjectStoreFault) return true
      throw cause
    })
    return (hasMore || hasUploaded) && !partition.isDropped()
  }

  /** One turn of a follower. Rejects as `lead` does. */
  async follow(): Promise<void> {
    const { keeper, partition } = this.#parts
    const localStart = partition.log.startOffset()
    const copy = keeper.copy()
    // A log that has all its records needs nothing from the store.
    const isBehind = localStart > (copy === undefined ? 0 : endOf(copy))
    const cutCount = partition.producers.cutCount()
    // A copy from before a cut may list a history that an unclean election has lost, with its producers.
    const isDoubted = cutCount !== this.#lookedCutCount && partition.producers.mayLackSome()
    if (isDoubted || (isBehind && this.#lookedAt !== localStart)) {
      await keeper.look()
      this.#lookedCutCount = cutCount
    }
    this.#lookedAt = localStart
    const manifest = keeper.copy()
    if (manifest !== undefined && partition.producers.cutCount() === this.#lookedCutCount)
      await this.#learnProducers(manifest)
  }

  async #empty(leader: Leader): Promise<boolean> {
    const { keeper, partition } = this.#parts
    if (this.#foundNothing === leader) return false
    if (keeper.current() === undefined && (await keeper.look()) === undefined) {
      this.#foundNothing = leader
      return false
    }
    await this.#change(leader, (found) =>
      emptied(withTopic(found, keeper.topicFacts(leader)), partition.log.startOffset()),
    )
    return this.#sweep(leader)
  }

  async #change(leader: Leader, plan: (manifest: Manifest) => Manifest): Promise<Manifest> {
    let before: Manifest | undefined
    const after = await this.#parts.keeper.change(leader, (found) => plan((before = found)))
    this.sweeper.changed(before ?? after, after)
    return after
  }

  /** The manifest without what `retention.ms` and `retention.bytes` let go, and without what was set aside long enough. */
  #retained(manifest: Manifest, leader: Leader, { total }: TierPolicy): Manifest {
    const { partition: hosted, ports, time, viewer, image } = this.#parts
    const nowMs = ports.clock.nowMs()
    if (nowMs < this.#retentionAtMs) return manifest
    this.#retentionAtMs = nowMs + viewer.settings['log.retention.check.interval.ms']
    const ageOf = this.#totalAges.at(time.now())
    const parts = [...manifest.objects, ...notUploaded(manifest, hosted.log.segments())]
    const highWatermark = leader.highWatermark()
    const start = planRetention(parts, { ...total, highWatermark, ageOf }) ?? manifest.start
    const keepMs = dynamicSetting(image(), viewer, 'remote.log.keep.after.delete.ms')
    const setAside = manifest.setAside.filter(({ name, atMs }) => ageOf(name, atMs) < keepMs)
    this.#totalAges.sweep()
    if (start > manifest.start) {
      const where = { topic: hosted.topicName, partition: hosted.partition }
      ports.telemetry.log('debug', 'log-start-due', { ...where, from: manifest.start, to: start })
    }
    const isSame = setAside.length === manifest.setAside.length
    return withStart(isSame ? manifest : { ...manifest, setAside }, start)
  }

  #isUploadDue(manifest: Manifest, ageOf: AgeOf): boolean {
    const { partition: hosted, image, viewer } = this.#parts
    const { copiedAtMs } = manifest
    const idleMs = copiedAtMs < 0 ? Infinity : ageOf('upload', copiedAtMs)
    const stable = hosted.lastSureOffset()
    if (stable <= endOf(manifest)) return false
    const waiting = notUploaded(manifest, hosted.log.segments())
    const [first, second] = waiting
    const isSealed = first !== undefined && second !== undefined && first.next <= stable
    // Behind an open transaction much may wait of which little can go.
    const ready = stable < hosted.state.highWatermark() && !isSealed ? [] : waiting
    return (
      isSealed ||
      bytesOf(ready) >= dynamicSetting(image(), viewer, 'remote.log.object.bytes') ||
      idleMs >= dynamicSetting(image(), viewer, 'remote.log.upload.interval.ms')
    )
  }

  async #upload(leader: Leader, manifest: Manifest): Promise<Manifest> {
    const { keeper, partition: hosted, ports, upload, image, viewer } = this.#parts
    const name = keeper.nameFor(leader, 'records', endOf(manifest))
    const bytes = Math.min(
      bytesOf(notUploaded(manifest, hosted.log.segments())),
      dynamicSetting(image(), viewer, 'remote.log.object.bytes'),
    )
    const uploaded = await upload(bytes, async () => {
      keeper.assertLeads(leader)
      return this.#uploader.upload(manifest, name)
    })
    if (uploaded === undefined) return manifest
    const atMs = ports.clock.wallMs()
    const after = await keeper.change(leader, (found) => withObject(found, { ...uploaded, atMs }))
    if (after.objects.at(-1)?.name !== name) this.sweeper.suspect()
    const { base: from, next: to } = uploaded.object
    const where = { topic: hosted.topicName, partition: hosted.partition }
    ports.telemetry.log('debug', 'records-uploaded', { ...where, from, to })
    return after
  }

  async #moveLocalStart(
    leader: Leader,
    manifest: Manifest,
    { policy, ageOf }: { readonly policy: TierPolicy; readonly ageOf: AgeOf },
  ): Promise<void> {
    const { keeper, partition: hosted, ports, moved, image } = this.#parts
    keeper.assertLeads(leader)
    const from = hosted.log.startOffset()
    const highWatermark = lesser(leader.highWatermark(), endOf(manifest))
    const planned = planRetention(hosted.log.segments(), { ...policy.local, highWatermark, ageOf })
    // Until the metadata says so, a later leader without a store would take the local start for the first offset.
    const retained = isStoreRequired(image()) ? planned : undefined
    const to = greater(retained ?? from, lesser(manifest.start, highWatermark))
    assert(to <= greater(from, endOf(manifest)), 'only uploaded records leave the brokers')
    if (to <= from || !(await hosted.startAt(to))) return
    const where = { topic: hosted.topicName, partition: hosted.partition, from, to }
    ports.telemetry.log('info', 'local-start-moved', where)
    moved(hosted)
  }

  async #sweep(leader: Leader): Promise<boolean> {
    const { keeper, partition } = this.#parts
    const claimed = async (): Promise<Manifest> => keeper.change(leader, (found) => found)
    return this.sweeper.sweep(claimed, partition.config()['file.delete.delay.ms'])
  }

  /** A replica that began at the local start has seen no record of the producers that wrote only before it. */
  async #learnProducers({ objects, epochs }: Manifest): Promise<void> {
    const { partition, errands } = this.#parts
    const { log, producers } = partition
    if (!producers.mayLackSome()) return
    const object = objects.findLast(({ next }) => next <= log.endOffset())
    if (object === undefined || object.next < log.startOffset()) return
    const cutCount = producers.cutCount()
    const earlier = await errands.run(async () => this.#producersAfter(object))
    if (producers.cutCount() !== cutCount) return
    const last = offset(object.next - 1)
    const isOfThisLog =
      object.next === log.startOffset() ||
      log.epochs().epochAt(last) === new EpochHistory(epochs).epochAt(last)
    if (earlier !== undefined && isOfThisLog) await producers.learnFrom(earlier)
  }

  /** The producers of a damaged object count as forgotten. Else one lost object would stop all uploads of its partition, and fill the disk. */
  async #producersAfter(object: StoredObject): Promise<ProducerState | undefined> {
    const { partition: hosted, stored, ports } = this.#parts
    if (object.name === this.#damagedName) return undefined
    try {
      return await stored.producers(object, ports.clock.nowMs())
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'damaged') throw cause
      this.#damagedName = object.name
      const where = { topic: hosted.topicName, partition: hosted.partition }
      ports.telemetry.log('error', 'object-damaged', { ...where, reason: cause.message })
      return undefined
    }
  }
}
