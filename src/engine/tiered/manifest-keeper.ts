/**
 * Keeps a replica's copy of its partition's manifest, and changes the manifest while the replica leads, one change at a time.
 *
 * Invariants:
 * - The first write of a leader is its claim: the manifest as it found it, with its own epoch. From then on no write of an earlier leader
 *   can succeed, since each names the version before it.
 * - A write that was not answered may still arrive. So the leader claims anew before it does anything else, and that write fails, too.
 */
import { assert } from '../../base/assert.ts'
import { type Offset } from '../../base/id.ts'
import { topicResource } from '../../core/config/effective-config.ts'
import { settledReplicas } from '../../core/metadata/image/move.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { encodeManifest } from '../../core/tiered/documents.ts'
import { beginAnewName, manifestName, objectName, writerEpoch } from '../../core/tiered/keys.ts'
import {
  assertChange,
  endOf,
  type Manifest,
  planClaim,
  type TopicFacts,
  withGeneration,
} from '../../core/tiered/manifest.ts'
import { asksForStore } from '../../core/tiered/policy.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { Gate } from '../runtime/gate.ts'
import { type StoredManifest, type StoredPartition } from './stored-partition.ts'
import { type TierParts } from './tier-parts.ts'

/** This broker does not lead the partition any more. */
export class DeposedError extends Error {
  override readonly name = 'DeposedError'
}

export class ManifestKeeper {
  readonly #parts: TierParts
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  readonly #changes = new Gate({ widthMax: 1, queueCountMax: Infinity })
  /** `leader`: the one that has read or written it; absent when a follower has read it. */
  #copy: { readonly manifest: Manifest; readonly leader?: Leader } | undefined
  /** The last write, while no other was tried since. */
  #written: (StoredManifest & { readonly leader: Leader }) | undefined
  /** The state of the replica when its topic enabled tiered storage; kept until the replica has seen a manifest. */
  #enabledAt: { readonly leader: Leader | undefined; readonly localStart: Offset } | undefined
  #generation = 0

  constructor(parts: TierParts, hosted: HostedPartition, stored: StoredPartition) {
    this.#parts = parts
    this.#hosted = hosted
    this.#stored = stored
  }

  /** The topic has just begun to use the store, so no bucket has the records below the local start. */
  turnedOn(): void {
    const { state, log } = this.#hosted
    this.#enabledAt = { leader: state.leader(), localStart: log.startOffset() }
  }

  /** Takes the topic's `storeGeneration` from the newest image. */
  setGeneration(generation: number): void {
    this.#generation = generation
  }

  /** Makes the next change read and claim the manifest again, which shows whether the store still has it. */
  verify(): void {
    this.#written = undefined
  }

  /** The newest manifest that this replica has seen, unless it is of an earlier generation; others may have changed it since. */
  copy(): Manifest | undefined {
    const manifest = this.#copy?.manifest
    return (manifest?.generation ?? Infinity) < this.#generation ? undefined : manifest
  }

  /** The manifest, if this replica leads and has seen it since it does. */
  current(): Manifest | undefined {
    const leader = this.#hosted.state.leader()
    if (leader === undefined || this.#copy?.leader !== leader) return undefined
    return this.#inGeneration(this.#copy.manifest)
  }

  /** Reads the manifest without a claim; undefined when there is none. */
  async look(): Promise<Manifest | undefined> {
    return this.#changes.run(async () => {
      const manifest = (await this.#parts.errands.run(async () => this.#stored.load()))?.manifest
      if (manifest !== undefined && this.current() === undefined) this.#copy = { manifest }
      if (manifest !== undefined) this.#enabledAt = undefined
      return manifest
    })
  }

  /**
   * Claims the manifest if that is due, and writes what `plan` makes of it, unless that is the same object. Gives the manifest that the bucket
   * has then. Rejects with `ObjectStoreFault` or `DeposedError`, or with what `onTurn` throws before anything is done.
   */
  async change(
    leader: Leader,
    plan: (manifest: Manifest) => Manifest,
    onTurn?: () => void,
  ): Promise<Manifest> {
    return this.#changes.run(async () => {
      onTurn?.()
      const { manifest, version } = await this.#claimed(leader)
      const planned = plan(this.#inGeneration(manifest))
      assertChange(manifest, planned)
      return planned === manifest
        ? manifest
        : (await this.#write(leader, planned, version)).manifest
    })
  }

  /** A fresh name for an object that this leader writes. */
  nameFor(leader: Leader, kind: Parameters<typeof objectName>[0], base: Offset): string {
    const { leaderEpoch } = leader.registration()
    return objectName(kind, { base, leaderEpoch, uuid: this.#parts.ports.entropy.uuid() })
  }

  /** The topic as the newest image has it. Throws `DeposedError` when it is deleted. */
  topicFacts(leader: Leader): TopicFacts {
    const image = this.#parts.image()
    const topic = image.topics.get(this.#hosted.topicId)
    if (topic === undefined) throw new DeposedError()
    return {
      name: topic.name,
      partitionCount: topic.partitions.length,
      replicationFactor: settledReplicas(leader.registration()).length,
      configs: image.configs.get(topicResource(topic.name)) ?? {},
      asOf: image.offset,
    }
  }

  /** Throws `DeposedError` unless this leader still leads. */
  assertLeads(leader: Leader): void {
    if (this.#hosted.state.leader() !== leader || !this.#parts.isServing()) throw new DeposedError()
  }

  /** Only for a manifest that the current leader has read: under a follower's copy, local retention may have moved the local start. */
  #inGeneration(manifest: Manifest): Manifest {
    const localStart = this.#hosted.log.startOffset()
    return withGeneration(manifest, { generation: this.#generation, localStart })
  }

  /** Whether the local start is still where it was when tiered storage was enabled. If not, another leader has uploaded what lies below it. */
  #isNewToStore(leader: Leader): boolean {
    const at = this.#enabledAt
    if (at === undefined) return false
    return at.leader === leader || this.#hosted.log.startOffset() <= at.localStart
  }

  async #claimed(leader: Leader): Promise<StoredManifest> {
    this.assertLeads(leader)
    const { log } = this.#hosted
    const written = this.#written
    // The local start lies beyond the manifest when retention has moved it while the topic did not use the store.
    if (written?.leader === leader && endOf(written.manifest) >= log.startOffset()) return written
    const found = await this.#parts.errands.run(async () => this.#stored.load())
    await this.#refuseIfLost(leader, found && this.#inGeneration(found.manifest))
    this.assertLeads(leader)
    const { leaderEpoch } = leader.registration()
    const foundEpoch = found?.manifest.leaderEpoch ?? leaderEpoch
    if (foundEpoch > leaderEpoch)
      throw new ObjectStoreFault(
        `the manifest in ${this.#stored.prefix} is of leader epoch ${foundEpoch}, and this broker leads epoch ${leaderEpoch}`,
      )
    const claim = planClaim(found && this.#inGeneration(found.manifest), {
      leaderEpoch,
      localStart: log.startOffset(),
      epochStart: leader.epochStartOffset,
      epochs: log.epochs(),
      topic: this.topicFacts(leader),
    })
    const manifest = this.#inGeneration(claim.manifest)
    assert(endOf(manifest) >= log.startOffset(), 'a claimed manifest reaches the local start')
    // Readers need not wait for the write: a store that is full, or takes no writes, still has their records.
    this.#copy = { manifest, leader }
    await this.#parts.checked()
    const aside =
      claim.isLoss && found !== undefined ? [await this.#setAside(leader, found.manifest)] : []
    const setAside = [...manifest.setAside, ...aside]
    return this.#write(leader, { ...manifest, setAside }, found?.version)
  }

  /**
   * Records leave the brokers only when a manifest names them, so a bucket that does not reach the local start is the wrong one, or has lost
   * something. A claim would begin at the local start: readers would pass the older records by, and the sweeper would remove them.
   */
  async #refuseIfLost(leader: Leader, found: Manifest | undefined): Promise<void> {
    const { bucket, errands, image, ports } = this.#parts
    const { prefix } = this.#stored
    const { log, topicName, partition } = this.#hosted
    const localStart = log.startOffset()
    if (localStart <= (found === undefined ? 0 : endOf(found))) return
    const isExpected = this.#isNewToStore(leader) || !asksForStore(image(), topicName)
    if (found !== undefined && (isExpected || explainsGap(found))) return
    const names = await errands.run(async () => bucket.list(prefix))
    if (names.includes(beginAnewName)) {
      this.assertLeads(leader)
      // Removed before the claim, so that it cannot stay and allow a later loss.
      await errands.run(async () => bucket.remove(prefix + beginAnewName))
      const reason = `The records of ${topicName}-${partition} below offset ${localStart} are discarded, as requested by ${prefix}${beginAnewName}.`
      ports.telemetry.log('warn', 'old-records-given-up', { topic: topicName, partition, reason })
      return
    }
    const hasObjects = names.some((name) => writerEpoch(name) !== undefined)
    if (isExpected && !hasObjects && (this.copy()?.objects.length ?? 0) === 0) return
    const lack =
      found === undefined
        ? `${prefix}${manifestName}, which lists the remote data of ${topicName}-${partition}: start the brokers with the store that has it, or restore it`
        : `offsets ${endOf(found)} to ${localStart - 1} of ${topicName}-${partition}, which are no longer on the brokers: if they were uploaded to another store, copy ${prefix} from there`
    throw new ObjectStoreFault(
      `${bucket.url} is missing ${lack}. To discard the records below offset ${localStart}, put an empty object at ${prefix}${beginAnewName}`,
    )
  }

  /** The bucket may be all that is left of these records, so they can be restored for as long as those of a deleted topic. */
  async #setAside(leader: Leader, found: Manifest): Promise<Manifest['setAside'][number]> {
    const { bucket, ports, errands } = this.#parts
    const name = this.nameFor(leader, 'aside', found.start)
    const bytes = encodeManifest({ ...found, pages: [] })
    await errands.run(async () => bucket.put(this.#stored.prefix + name, [bytes]))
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
      'a leader writes only a manifest that it has claimed',
    )
    const written = await this.#parts.errands.run(async () => {
      this.assertLeads(leader)
      this.#written = undefined // the outcome may stay unknown
      return this.#stored.write(manifest, version, (base) => this.nameFor(leader, 'page', base))
    })
    this.#written = { ...written, leader }
    this.#enabledAt = undefined
    this.#copy = { manifest: written.manifest, leader }
    return written
  }
}

/** A manifest may end below the local start when its topic had left the store, or when an unclean election has cut it. */
function explainsGap({ topic, setAside }: Manifest): boolean {
  return topic.configs['remote.storage.enable'] !== 'true' || setAside.length > 0
}
