/**
 * The background maintenance of one tiered replica, one run at a time. A leader takes ownership of the manifest,
 * applies retention, advances the local start offset, uploads and sweeps. A follower refreshes its cached manifest.
 * Both load any producer state that they lack.
 *
 * Invariant: the local start offset advances only up to the end of a manifest that the store has acknowledged to this
 * leader.
 */
import { type AgeOf, Ages } from '../../../../base/ages.ts'
import { assert } from '../../../../base/assert.ts'
import { offset } from '../../../../base/id.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { isStoreRequired } from '../../core/settings/store-marks.ts'
import { EpochHistory } from '../../../../protocol/core/record/epoch-history.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { type ProducerState } from '../../../../log/partitions/core/producers/producer-state.ts'
import { planRetention } from '../../../../log/partitions/core/retention-plan.ts'
import {
  bytesOf,
  emptied,
  endOf,
  type Manifest,
  notUploaded,
  retainedParts,
  type StoredObject,
  withObject,
  withStart,
  withTopic,
  referencedNames,
} from '../../core/tiered/manifest.ts'
import { type TierPolicy } from '../../core/tiered/policy.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { maxOffset, minOffset } from '../../../../log/storage/log/run.ts'
import { type ManifestStore } from './manifest-store.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-deps.ts'
import { Uploader } from './uploader.ts'
import { writerEpoch } from '../../core/tiered/keys.ts'

export interface TierMaintenanceDeps extends TierDeps {
  readonly partition: HostedPartition
  readonly stored: StoredPartition
  readonly manifests: ManifestStore
  /** Called when the manifest may have become known, or has changed. */
  readonly onLoaded: () => void
}

type SweeperDeps = Pick<TierDeps, 'bucket' | 'controlRequests' | 'ports'>

/**
 * List requests cost money. After a takeover or a failure, their interval doubles from one maintenance run up to this
 * many.
 */
const listIntervalRunsMax = 4096
/** Uploads resume after this many deletions. */
const deletesPerRunMax = 64

export class TierMaintenance {
  readonly sweeper: Sweeper
  readonly #deps: TierMaintenanceDeps
  readonly #uploader: Uploader
  /** The ages of local segments and of the last upload, queried in every run. */
  readonly #localAges = new Ages()
  /** The ages of remote objects, queried every `log.retention.check.interval.ms`. */
  readonly #totalAges = new Ages()
  #retentionAtMs = 0
  /** The leader that found no manifest to empty. */
  #nothingToEmptyFor: Leader | undefined
  /** The local start offset for which this follower last read the manifest. */
  #refreshedAtStart = -1
  /** The log's truncation count when this follower last began to read the manifest. */
  #refreshedTruncationCount = 0
  /** The last object whose index was found to be corrupt. */
  #corruptObjectName: string | undefined
  /** The limits of the last retention pass, and the start offset that it left. */
  #retained: { readonly limits: string; readonly start: number } | undefined
  /** Unchanged limits repeat their deletions in an older manifest, so a start mark is due only if they may have changed. */
  #isStartMarkDue = false

  constructor(deps: TierMaintenanceDeps) {
    this.#deps = deps
    this.sweeper = new Sweeper(deps, deps.stored.prefix)
    this.#uploader = new Uploader(deps, deps.partition, deps.stored, async (object) =>
      this.#producersAfter(object),
    )
  }

  /**
   * Performs one run as the leader. Returns true if the next run is immediately due. Rejects with `ObjectStoreFault`,
   * `StorageFault` or `LeadershipLostError`.
   */
  async runAsLeader(leader: Leader, policy: TierPolicy): Promise<boolean> {
    const { manifests, partition, time } = this.#deps
    if (policy.mode === 'emptying') return this.#empty(leader)
    this.#nothingToEmptyFor = undefined
    const nowMs = this.#deps.ports.clock.nowMs()
    const isConfirmed = nowMs >= this.#retentionAtMs && (await this.#deps.prepareRetention())
    const limits = JSON.stringify(policy.total)
    const wasKnown = manifests.current() !== undefined
    let manifest = await this.#change(leader, (found) =>
      this.#applyRetention(withTopic(found, manifests.topicSpec(leader)), leader, policy, {
        nowMs,
        isConfirmed,
      }),
    )
    if (await this.#deps.inspectRetention(partition)) {
      this.#retentionAtMs = nowMs
      manifest = await this.#change(leader, (found) =>
        this.#applyRetention(found, leader, policy, { nowMs, isConfirmed }),
      )
    }
    this.#isStartMarkDue ||= !wasKnown || this.#retained?.limits !== limits
    this.#retained = { limits, start: manifest.start }
    if (!wasKnown) this.#deps.onLoaded()
    manifests.mark()
    await this.#loadProducers(manifest, 'leader')
    const ageOf = this.#localAges.at(time.now())
    // Do this before the upload, so that a full disk gets free space even if the store accepts no more data.
    await this.#advanceLocalStart(leader, manifest, { policy, ageOf })
    const end = endOf(manifest)
    if (policy.mode === 'copying' && this.#isUploadDue(manifest, ageOf))
      manifest = await this.#upload(leader, manifest)
    this.#localAges.sweep()
    if (this.#isStartMarkDue) this.#isStartMarkDue = !(await manifests.markStart(manifest))
    const hasUploaded = endOf(manifest) > end
    const hasMore = await this.#sweep(leader).catch((cause: unknown) => {
      // A store that rejects deletes must not slow down uploads. The run after the last upload reports the fault.
      if (hasUploaded && cause instanceof ObjectStoreFault) return true
      throw cause
    })
    return (hasMore || hasUploaded) && !partition.isDropped()
  }

  /** Performs one run as a follower. Rejects like `runAsLeader`. */
  async runAsFollower(): Promise<void> {
    const { manifests, partition } = this.#deps
    const localStart = partition.log.startOffset()
    const cached = manifests.cached()
    // A log that has all its records needs nothing from the store.
    const isBehind = localStart > (cached === undefined ? 0 : endOf(cached))
    const truncationCount = partition.producers.generation()
    // A manifest cached before a truncation may list objects, and so producers, of a history that an unclean election
    // has discarded.
    const mayBeStale =
      truncationCount !== this.#refreshedTruncationCount && partition.producers.mayBeIncomplete()
    if (mayBeStale || (isBehind && this.#refreshedAtStart !== localStart)) {
      await manifests.refresh()
      this.#refreshedTruncationCount = truncationCount
    }
    this.#refreshedAtStart = localStart
    const manifest = manifests.cached()
    if (
      manifest !== undefined &&
      partition.producers.generation() === this.#refreshedTruncationCount
    )
      await this.#loadProducers(manifest, 'follower')
  }

  async #empty(leader: Leader): Promise<boolean> {
    const { manifests, partition } = this.#deps
    if (this.#nothingToEmptyFor === leader) return false
    if (manifests.current() === undefined && (await manifests.refresh()) === undefined) {
      this.#nothingToEmptyFor = leader
      return false
    }
    await this.#change(leader, (found) =>
      emptied(withTopic(found, manifests.topicSpec(leader)), partition.log.startOffset()),
    )
    return this.#sweep(leader)
  }

  async #change(leader: Leader, plan: (manifest: Manifest) => Manifest): Promise<Manifest> {
    let before: Manifest | undefined
    const after = await this.#deps.manifests.change(leader, (found) => plan((before = found)))
    this.sweeper.onManifestChanged(before ?? after, after)
    return after
  }

  /**
   * Applies `retention.ms` and `retention.bytes` to the manifest, and drops the preserved manifests that have expired.
   */
  #applyRetention(
    manifest: Manifest,
    leader: Leader,
    { total }: TierPolicy,
    { nowMs, isConfirmed }: { readonly nowMs: number; readonly isConfirmed: boolean },
  ): Manifest {
    const { partition: hosted, ports, time, nodeConfig, image } = this.#deps
    const hasGoneBack = manifest.start < (this.#retained?.start ?? 0)
    if (nowMs < this.#retentionAtMs && !hasGoneBack) return manifest
    this.#retentionAtMs = nowMs + nodeConfig.settings['log.retention.check.interval.ms']
    const ageOf = this.#totalAges.at(time.now())
    const parts = retainedParts(manifest, hosted.appendTimes.segments())
    const highWatermark = this.#deps.limitRemoval(hosted, leader.highWatermark())
    const timestampType = hosted.config()['message.timestamp.type']
    const retention = { ...total, timestampType, highWatermark, ageOf }
    const start = this.#deps.planRetention(hosted, parts, retention) ?? manifest.start
    const keepMs = dynamicSetting(image(), nodeConfig, 'remote.log.keep.after.delete.ms')
    const setAside = manifest.setAside.filter(
      ({ name, atMs }) => ageOf(name, atMs) < keepMs || !isConfirmed,
    )
    this.#totalAges.sweep()
    if (start > manifest.start) {
      const fields = { topic: hosted.topicName, partition: hosted.partition }
      ports.telemetry.log('debug', 'log-start-due', { ...fields, from: manifest.start, to: start })
    }
    const isSame = setAside.length === manifest.setAside.length
    return withStart(isSame ? manifest : { ...manifest, setAside }, start)
  }

  #isUploadDue(manifest: Manifest, ageOf: AgeOf): boolean {
    const { partition: hosted, image, nodeConfig } = this.#deps
    const { copiedAtMs } = manifest
    const idleMs = copiedAtMs < 0 ? Infinity : ageOf('upload', copiedAtMs)
    const stable = hosted.lastDecidedOffset()
    if (stable <= endOf(manifest)) return false
    const waiting = notUploaded(manifest, hosted.log.segments())
    const [first, second] = waiting
    const isSealed = first !== undefined && second !== undefined && first.next <= stable
    // Behind an open transaction, many bytes may be waiting although few of them can be uploaded.
    const ready = stable < hosted.state.highWatermark() && !isSealed ? [] : waiting
    return (
      isSealed ||
      bytesOf(ready) >= dynamicSetting(image(), nodeConfig, 'remote.log.object.bytes') ||
      idleMs >= dynamicSetting(image(), nodeConfig, 'remote.log.upload.interval.ms')
    )
  }

  async #upload(leader: Leader, manifest: Manifest): Promise<Manifest> {
    const { manifests, partition: hosted, ports, upload, image, nodeConfig } = this.#deps
    const name = manifests.nameFor(leader, 'records', endOf(manifest))
    const bytes = Math.min(
      bytesOf(notUploaded(manifest, hosted.log.segments())),
      dynamicSetting(image(), nodeConfig, 'remote.log.object.bytes'),
    )
    const uploaded = await upload(bytes, async () => {
      manifests.assertLeader(leader)
      return this.#uploader.upload(manifest, name)
    })
    if (uploaded === undefined) return manifest
    const atMs = ports.clock.wallMs()
    const after = await manifests.change(leader, (found) =>
      withObject(found, { ...uploaded, atMs }),
    )
    if (after.objects.at(-1)?.name !== name) this.sweeper.listSoon()
    const { base: from, next: to } = uploaded.object
    const fields = { topic: hosted.topicName, partition: hosted.partition }
    ports.telemetry.log('debug', 'records-uploaded', { ...fields, from, to })
    return after
  }

  async #advanceLocalStart(
    leader: Leader,
    manifest: Manifest,
    { policy, ageOf }: { readonly policy: TierPolicy; readonly ageOf: AgeOf },
  ): Promise<void> {
    const { manifests, partition: hosted, ports, onPartitionChanged, image } = this.#deps
    manifests.assertLeader(leader)
    const from = hosted.log.startOffset()
    const highWatermark = minOffset(leader.highWatermark(), endOf(manifest))
    const segments = hosted.appendTimes.segments()
    const timestampType = hosted.config()['message.timestamp.type']
    const retention = { ...policy.local, timestampType, highWatermark, ageOf }
    const planned = planRetention(segments, retention)
    // Until the metadata marks the store as required, a later leader without a store would treat the local start offset
    // as the log start offset.
    const retained = isStoreRequired(image()) ? planned : undefined
    const to = maxOffset(retained ?? from, minOffset(manifest.start, highWatermark))
    assert(to <= maxOffset(from, endOf(manifest)), 'only uploaded records leave the brokers')
    if (to <= from) return
    // The upload may be days old, and the store may have lost it since.
    if (to > manifest.start && !(await manifests.confirm())) return
    manifests.assertLeader(leader)
    if (!(await hosted.startAt(to))) return
    const fields = { topic: hosted.topicName, partition: hosted.partition, from, to }
    ports.telemetry.log('info', 'local-start-moved', fields)
    onPartitionChanged(hosted)
  }

  async #sweep(leader: Leader): Promise<boolean> {
    const { manifests, partition } = this.#deps
    const ownedManifest = async (): Promise<Manifest> => manifests.change(leader, (found) => found)
    return this.sweeper.sweep(ownedManifest, partition.config()['file.delete.delay.ms'])
  }

  /**
   * Loads producer state from the store. A replica that started at the local start offset has seen nothing of producers
   * that wrote only before it.
   */
  async #loadProducers({ objects, epochs }: Manifest, role: 'leader' | 'follower'): Promise<void> {
    const { partition, controlRequests } = this.#deps
    const { log, producers } = partition
    if (!producers.mayBeIncomplete()) return
    const object = objects.findLast(({ next }) => next <= log.endOffset())
    if (object === undefined || object.next < log.startOffset()) {
      // A follower's manifest may be outdated.
      if (role === 'leader') producers.markNothingToMerge()
      return
    }
    const truncationCount = producers.generation()
    const earlier = await controlRequests.run(async () => this.#producersAfter(object))
    if (producers.generation() !== truncationCount) return
    const last = offset(object.next - 1)
    const isOfThisLog =
      object.next === log.startOffset() ||
      log.epochs().epochAt(last) === new EpochHistory(epochs).epochAt(last)
    if (earlier !== undefined && isOfThisLog) await producers.mergeFrom(earlier)
    else if (role === 'leader') producers.markNothingToMerge()
  }

  /**
   * The producers of a corrupt object are treated as expired. Otherwise one lost object would stop all uploads of its
   * partition and fill the disk.
   */
  async #producersAfter(object: StoredObject): Promise<ProducerState | undefined> {
    const { partition: hosted, stored, ports } = this.#deps
    if (object.name === this.#corruptObjectName) return undefined
    try {
      return await stored.producers(object, ports.clock.nowMs())
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'damaged') throw cause
      this.#corruptObjectName = object.name
      const fields = { topic: hosted.topicName, partition: hosted.partition }
      ports.telemetry.log('error', 'object-corrupt', { ...fields, reason: cause.message })
      return undefined
    }
  }
}

/**
 * Deletes a partition's unreferenced objects: those that retention removed from the manifest, and those uploaded by a
 * leader that crashed or was deposed. An object is deleted `file.delete.delay.ms` after it was first found
 * unreferenced, because a reader may still hold an older manifest.
 *
 * Invariant: a leader deletes only objects of its own epoch or earlier. A later leader's objects are in a manifest that
 * it has not seen.
 */
export class Sweeper {
  readonly #deps: SweeperDeps
  readonly #prefix: string
  /** When each object was first found unreferenced (monotonic clock), oldest first. */
  readonly #unreferenced = new Map<string, number>()
  #listIntervalRuns = 1
  #runsUntilList = 0

  constructor(deps: SweeperDeps, prefix: string) {
    this.#deps = deps
    this.#prefix = prefix
  }

  /** Schedules a listing soon, because objects may have been orphaned or may still arrive. */
  listSoon(): void {
    this.#listIntervalRuns = 1
    this.#runsUntilList = 0
  }

  /** Records the objects that a change removed from the manifest. */
  onManifestChanged(before: Manifest, after: Manifest): void {
    if (after !== before) this.#trackUnreferenced([...referencedNames(before)], after)
  }

  /**
   * Sweeps once. No upload of this partition may be in flight. `ownedManifest` must return the manifest that the bucket
   * is confirmed to hold. Returns true if more work is immediately due.
   */
  async sweep(ownedManifest: () => Promise<Manifest>, delayMs: number): Promise<boolean> {
    const { bucket, controlRequests, ports } = this.#deps
    const prefix = this.#prefix
    if (this.#runsUntilList-- <= 0) {
      this.#trackUnreferenced(
        await controlRequests.run(async () => bucket.list(prefix)),
        await ownedManifest(),
      )
      this.#runsUntilList = this.#listIntervalRuns
      this.#listIntervalRuns = Math.min(listIntervalRunsMax, 2 * this.#listIntervalRuns)
    }
    const nowMs = ports.clock.nowMs()
    const due = [...this.#unreferenced].filter(([, sinceMs]) => nowMs - sinceMs >= delayMs)
    if (due.length === 0) return false
    const manifest = await ownedManifest()
    if (manifest.setAside.length > 0) return false
    const referenced = referencedNames(manifest)
    for (const [name] of due.slice(0, deletesPerRunMax)) {
      assert(
        (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch,
        'the sweeper deletes no object of a later leader epoch',
      )
      if (!referenced.has(name)) await controlRequests.run(async () => bucket.remove(prefix + name))
      this.#unreferenced.delete(name)
    }
    return due.length > deletesPerRunMax
  }

  #trackUnreferenced(names: readonly string[], manifest: Manifest): void {
    const referenced = referencedNames(manifest)
    const nowMs = this.#deps.ports.clock.nowMs()
    for (const name of names) {
      const isOurs = (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch
      if (isOurs && !referenced.has(name) && !this.#unreferenced.has(name))
        this.#unreferenced.set(name, nowMs)
    }
  }
}
