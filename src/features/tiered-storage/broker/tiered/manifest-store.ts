/**
 * Caches a partition's manifest for one replica, and updates the manifest while that replica leads, one change at a
 * time.
 *
 * Invariants:
 * - A leader's first write is a fencing write: the manifest as it found it, with its own epoch. After that no earlier
 *   leader's write can succeed, because each write is conditional on the previous version.
 * - A write without a response may still arrive. So the leader repeats the fencing write before anything else, which
 *   makes the lost write fail too.
 */
import { assert } from '../../../../base/assert.ts'
import { type Offset } from '../../../../base/id.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { markLevel, storeMarkKey, unsetMarkCommand } from '../../core/settings/store-marks.ts'
import { originalReplicas } from '../../../../cluster/metadata/core/image/reassignment.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { encodeManifest } from '../../core/tiered/documents.ts'
import {
  resetMarkerName,
  manifestName,
  objectName,
  topicPrefix,
  writerEpoch,
} from '../../core/tiered/keys.ts'
import {
  assertChange,
  endOf,
  type Manifest,
  planTakeover,
  type TopicSpec,
  withGeneration,
} from '../../core/tiered/manifest.ts'
import { isRemoteStorageEnabled } from '../../core/tiered/policy.ts'
import { nextStartMark, withMarkedStart } from '../../core/tiered/start-mark.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { type StoredManifest, type StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-deps.ts'

/** Thrown when this broker no longer leads the partition. */
export class LeadershipLostError extends Error {
  override readonly name = 'LeadershipLostError'
}

/** A leader's state while its topic did not use tiered storage. */
export interface UntieredState {
  readonly leader: Leader
  readonly localStart: Offset
}

export class ManifestStore {
  readonly #deps: TierDeps
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  readonly #mutex = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  /** `leader` is the leader that read or wrote the manifest. It is absent if the replica read it as a follower. */
  #cached: { readonly manifest: Manifest; readonly leader?: Leader } | undefined
  /** The last successful write, provided that no other write was attempted since. */
  #written: (StoredManifest & { readonly leader: Leader }) | undefined
  /** The replica's last state before its topic enabled tiered storage. Kept until the replica has seen a manifest. */
  #enabledAt: UntieredState | undefined
  #generation = 0

  constructor(deps: TierDeps, hosted: HostedPartition, stored: StoredPartition) {
    this.#deps = deps
    this.#hosted = hosted
    this.#stored = stored
  }

  /**
   * Records that the topic has just enabled tiered storage, so no bucket has the records below `before.localStart`. The
   * current local start offset does not tell this: the leader may already have uploaded records and advanced it.
   */
  onEnabled(before: UntieredState): void {
    this.#enabledAt = before
  }

  /** Sets the topic's `storeGeneration` from the latest metadata image. */
  setGeneration(generation: number): void {
    this.#generation = generation
  }

  /**
   * Makes the next change reread the manifest and repeat the fencing write, which shows whether the store still has it.
   */
  verify(): void {
    this.#written = undefined
  }

  /** Returns whether the store still has this replica's last write. If not, the next change takes ownership again. */
  async confirm(): Promise<boolean> {
    const { bucket, controlRequests } = this.#deps
    return this.#mutex.run(async () => {
      if (this.#written === undefined) return false
      const key = this.#stored.prefix + manifestName
      const found = await controlRequests.run(async () => bucket.get(key, () => undefined))
      return this.#keepIfAt(found?.version)
    })
  }

  #keepIfAt(version: string | undefined): boolean {
    if (this.#written?.version !== version) this.verify()
    return this.#written !== undefined
  }

  /** Records in the metadata that the topic has a manifest. Call it after a change has succeeded. */
  mark(): void {
    const { marks } = this.#deps
    const key = storeMarkKey('tiered', this.#hosted.topicId)
    if (marks.get(key) === undefined) marks.raiseSoon(key, String(this.#hosted.partition))
  }

  /** Records in the metadata that the records below the manifest's start are deleted. Returns false if that failed. */
  async markStart(manifest: Manifest): Promise<boolean> {
    const { marks, image } = this.#deps
    const key = this.#startMarkKey()
    const mark = nextStartMark(marks.get(key), manifest)
    if (mark === undefined || !isRemoteStorageEnabled(image(), this.#hosted.topicName)) return true
    await marks.raise(key, mark)
    return nextStartMark(marks.get(key), manifest) === undefined
  }

  #startMarkKey(): string {
    return storeMarkKey('tiered', `${this.#hosted.topicId}.${this.#hosted.partition}`)
  }

  /** Loads the manifest, without the records that were deleted after the store's state. */
  async #load(): Promise<StoredManifest | undefined> {
    const { controlRequests, marks } = this.#deps
    const found = await controlRequests.run(async () => this.#stored.load())
    const mark = marks.get(this.#startMarkKey())
    return (
      found && {
        ...found,
        manifest: withMarkedStart(found.manifest, mark, this.#hosted.log.startOffset()),
      }
    )
  }

  /**
   * Returns the latest manifest that this replica has seen, unless it is from an earlier generation. It may be stale.
   */
  cached(): Manifest | undefined {
    const manifest = this.#cached?.manifest
    return (manifest?.generation ?? Infinity) < this.#generation ? undefined : manifest
  }

  /** Returns the manifest if this replica leads and has seen the manifest since it became leader. */
  current(): Manifest | undefined {
    const leader = this.#hosted.state.leader()
    if (leader === undefined || this.#cached?.leader !== leader) return undefined
    return this.#inGeneration(this.#cached.manifest)
  }

  /** Reads the manifest without taking ownership. Returns undefined if there is none. */
  async refresh(): Promise<Manifest | undefined> {
    return this.#mutex.run(async () => {
      const manifest = (await this.#load())?.manifest
      if (manifest !== undefined && this.current() === undefined) this.#cached = { manifest }
      if (manifest !== undefined) this.#enabledAt = undefined
      return manifest
    })
  }

  /**
   * Takes ownership of the manifest if necessary, then writes the result of `plan` unless it is the same object.
   * Returns the manifest that the bucket then holds. Rejects with `ObjectStoreFault` or `LeadershipLostError`, or with
   * whatever `onStart` throws before anything is done.
   */
  async change(
    leader: Leader,
    plan: (manifest: Manifest) => Manifest,
    onStart?: () => void,
  ): Promise<Manifest> {
    return this.#mutex.run(async () => {
      onStart?.()
      const { manifest, version } = await this.#takeOwnership(leader)
      const planned = plan(this.#inGeneration(manifest))
      assertChange(manifest, planned)
      return planned === manifest
        ? manifest
        : (await this.#write(leader, planned, version)).manifest
    })
  }

  /** Returns a unique name for an object that this leader writes. */
  nameFor(leader: Leader, kind: Parameters<typeof objectName>[0], base: Offset): string {
    const { leaderEpoch } = leader.registration()
    return objectName(kind, { base, leaderEpoch, uuid: this.#deps.ports.entropy.uuid() })
  }

  /** Returns the topic's spec from the latest metadata image. Throws `LeadershipLostError` if the topic was deleted. */
  topicSpec(leader: Leader): TopicSpec {
    const image = this.#deps.image()
    const topic = image.topics.get(this.#hosted.topicId)
    if (topic === undefined) throw new LeadershipLostError()
    return {
      name: topic.name,
      partitionCount: topic.partitions.length,
      replicationFactor: originalReplicas(leader.registration()).length,
      configs: image.configs.get(topicResource(topic.name)) ?? {},
      asOf: image.offset,
    }
  }

  /** Throws `LeadershipLostError` unless this leader still leads. */
  assertLeader(leader: Leader): void {
    if (this.#hosted.state.leader() !== leader || !this.#deps.isServing())
      throw new LeadershipLostError()
  }

  /**
   * Use this only on a manifest that the current leader has read. Since a follower cached its copy, local retention may
   * have advanced the local start offset.
   */
  #inGeneration(manifest: Manifest): Manifest {
    const localStart = this.#hosted.log.startOffset()
    return withGeneration(manifest, { generation: this.#generation, localStart })
  }

  /**
   * Whether the local start offset is still where it was when tiered storage was enabled. If not, another leader has
   * uploaded the records below it.
   */
  #isNewlyEnabled(leader: Leader): boolean {
    const at = this.#enabledAt
    if (at === undefined) return false
    return at.leader === leader || this.#hosted.log.startOffset() <= at.localStart
  }

  async #takeOwnership(leader: Leader): Promise<StoredManifest> {
    this.assertLeader(leader)
    const { log } = this.#hosted
    const written = this.#written
    // The local start offset can be beyond the manifest's end if retention advanced it while tiered storage was
    // disabled.
    if (written?.leader === leader && endOf(written.manifest) >= log.startOffset()) return written
    const found = await this.#load()
    await this.#rejectIfDataLost(leader, found && this.#inGeneration(found.manifest))
    this.assertLeader(leader)
    const { leaderEpoch } = leader.registration()
    const foundEpoch = found?.manifest.leaderEpoch ?? leaderEpoch
    if (foundEpoch > leaderEpoch)
      throw new ObjectStoreFault(
        `the manifest in ${this.#stored.prefix} is of leader epoch ${foundEpoch}, and this broker leads epoch ${leaderEpoch}`,
      )
    const takeover = planTakeover(found && this.#inGeneration(found.manifest), {
      leaderEpoch,
      localStart: log.startOffset(),
      epochStart: leader.epochStartOffset,
      epochs: log.epochs(),
      topic: this.topicSpec(leader),
    })
    const manifest = this.#inGeneration(takeover.manifest)
    assert(
      endOf(manifest) >= log.startOffset(),
      'after a takeover, the manifest reaches the local start offset',
    )
    // Readers need not wait for the write, because a full or read-only store can still serve their records.
    this.#cached = { manifest, leader }
    await this.#deps.ensureChecked()
    const aside =
      takeover.isLoss && found !== undefined ? [await this.#preserve(leader, found.manifest)] : []
    const setAside = [...manifest.setAside, ...aside]
    return this.#write(leader, { ...manifest, setAside }, found?.version)
  }

  /**
   * Records leave the brokers only after a manifest lists them. So a bucket that does not reach the local start offset
   * is the wrong bucket or has lost data. Taking ownership would restart the manifest at the local start offset:
   * consumers would skip the older records, and the sweeper would delete them.
   */
  async #rejectIfDataLost(leader: Leader, found: Manifest | undefined): Promise<void> {
    const { bucket, controlRequests, image, ports } = this.#deps
    const { prefix } = this.#stored
    const { log, topicName, partition } = this.#hosted
    const localStart = log.startOffset()
    if (localStart === 0 && found === undefined) return this.#rejectIfWrongStore()
    if (localStart <= (found === undefined ? 0 : endOf(found))) return
    const isExpected = this.#isNewlyEnabled(leader) || !isRemoteStorageEnabled(image(), topicName)
    if (found !== undefined && (isExpected || explainsGap(found))) return
    const names = await controlRequests.run(async () => bucket.list(prefix))
    if (names.includes(resetMarkerName)) {
      this.assertLeader(leader)
      // Remove the marker before the fencing write, so that it cannot linger and permit a later loss.
      await controlRequests.run(async () => bucket.remove(prefix + resetMarkerName))
      const reason = `The records of ${topicName}-${partition} below offset ${localStart} are discarded, as requested by ${prefix}${resetMarkerName}.`
      ports.telemetry.log('warn', 'remote-data-discarded', { topic: topicName, partition, reason })
      return
    }
    const hasObjects = names.some((name) => writerEpoch(name) !== undefined)
    if (isExpected && !hasObjects && (this.cached()?.objects.length ?? 0) === 0) return
    const missing =
      found === undefined
        ? `${prefix}${manifestName}, which lists the remote data of ${topicName}-${partition}: start the brokers with the store that has it, or restore it`
        : `offsets ${endOf(found)} to ${localStart - 1} of ${topicName}-${partition}, which are no longer on the brokers: if they were uploaded to another store, copy ${prefix} from there`
    throw new ObjectStoreFault(
      `${bucket.url} is missing ${missing}. To discard the records below offset ${localStart}, put an empty object at ${prefix}${resetMarkerName}`,
    )
  }

  /**
   * A partition that has all its records could upload them again, but an unmounted directory would then hold the only
   * copy. The marked partition of the topic shows whether the store is the same.
   */
  async #rejectIfWrongStore(): Promise<void> {
    const { bucket, controlRequests, clusterId, marks } = this.#deps
    const { topicId, topicName } = this.#hosted
    const markKey = storeMarkKey('tiered', topicId)
    const marked = markLevel(marks.get(markKey))
    if (marked < 0) return
    const key = `${topicPrefix({ clusterId, topicId })}${marked}/${manifestName}`
    if ((await controlRequests.run(async () => bucket.get(key, () => undefined))) !== undefined)
      return
    throw new ObjectStoreFault(
      `${bucket.url} is missing ${key}, which the cluster has written: the store may be unmounted, emptied or a different one. To upload the local records of ${topicName} to it again: ${unsetMarkCommand(markKey)}`,
    )
  }

  /**
   * The bucket may hold the only copy of these records, so they stay restorable for as long as a deleted topic's
   * records do.
   */
  async #preserve(leader: Leader, found: Manifest): Promise<Manifest['setAside'][number]> {
    const { bucket, ports, controlRequests } = this.#deps
    const name = this.nameFor(leader, 'aside', found.start)
    const bytes = encodeManifest({ ...found, pages: [] })
    await controlRequests.run(async () => bucket.put(this.#stored.prefix + name, [bytes]))
    const { topicName: topic, partition } = this.#hosted
    const reason = `This leader of ${topic}-${partition} lacks records that the object store has. Offsets ${found.start} to ${endOf(found) - 1} are set aside there: see sluice backup list`
    ports.telemetry.log('warn', 'objects-set-aside', { topic, partition, to: endOf(found), reason })
    return { name, atMs: ports.clock.wallMs() }
  }

  async #write(
    leader: Leader,
    manifest: Manifest,
    version: string | undefined,
  ): Promise<StoredManifest> {
    assert(
      manifest.leaderEpoch === leader.registration().leaderEpoch,
      'a leader writes only a manifest that it owns',
    )
    const written = await this.#deps.controlRequests.run(async () => {
      this.assertLeader(leader)
      this.#written = undefined // the outcome of the write may remain unknown
      return this.#stored.write(manifest, version, (base) => this.nameFor(leader, 'page', base))
    })
    this.#written = { ...written, leader }
    this.#enabledAt = undefined
    this.#cached = { manifest: written.manifest, leader }
    return written
  }
}

/**
 * A manifest may end below the local start offset if its topic had disabled tiered storage, or if an unclean election
 * truncated it.
 */
function explainsGap({ topic, setAside }: Manifest): boolean {
  return topic.configs['remote.storage.enable'] !== 'true' || setAside.length > 0
}
