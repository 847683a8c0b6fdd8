/**
 * Uploads the cluster's inventory (`features/tiered-storage/core/tiered/inventory.ts`) and the names of its share groups, once any topic uses
 * tiered storage. The serving broker with the lowest ID writes the inventory, and each broker writes the share groups
 * that it coordinates. The former also deletes the documents of brokers that have been unregistered.
 */
import { equalBytes } from '../../../../base/bytes.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { encodeInventory, encodeShareGroups } from '../../core/tiered/documents.ts'
import { inventoryOf } from '../../core/tiered/inventory.ts'
import { inventoryKey, shareGroupsPrefix } from '../../core/tiered/keys.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { isStoreRequired } from '../../core/settings/store-marks.ts'
import { type GroupRevisions } from './group-backup.ts'
import { type TierDeps } from './tier-deps.ts'

/**
 * Lists the share groups that this broker coordinates. Resolves to undefined while a coordinator shard is unavailable.
 */
export type ShareGroupIds = () => Promise<readonly string[] | undefined>

/**
 * Unchanged documents are rewritten after this time, in case a late write from another broker or process replaced them.
 */
const refreshMs = 3_600_000

interface WrittenDocument {
  /** What the document was last built from: a metadata image, or the revision of the share groups. */
  readonly source: MetadataImage | string
  readonly bytes: Uint8Array
  readonly atMs: number
}

export class InventoryBackup {
  readonly #deps: TierDeps
  readonly #shareGroups: ShareGroupIds
  readonly #readRevisions: GroupRevisions
  readonly #written = new Map<string, WrittenDocument>()
  /** The registered brokers at the last search for the documents of other brokers. */
  #sweptBrokers = ''

  constructor(deps: TierDeps, shareGroups: ShareGroupIds, revisions: GroupRevisions) {
    this.#deps = deps
    this.#shareGroups = shareGroups
    this.#readRevisions = revisions
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { nodeConfig, clusterId } = this.#deps
    const image = this.#deps.image()
    if (!isStoreRequired(image)) return
    const inventory = inventoryKey(clusterId)
    if (!isLowestBroker(image, nodeConfig.nodeId)) this.#written.delete(inventory)
    else if (this.#fresh(inventory)?.source !== image)
      await this.#write(inventory, image, encodeInventory(inventoryOf(image, nodeConfig)))
    if (!image.topicIds.has(shareStateTopic)) return
    await this.#writeShareGroups()
    if (isLowestBroker(image, nodeConfig.nodeId)) await this.#removeUnregistered()
  }

  async #writeShareGroups(): Promise<void> {
    const { nodeConfig, clusterId } = this.#deps
    const key = `${shareGroupsPrefix(clusterId)}${nodeConfig.nodeId}.json`
    const revision = JSON.stringify([...(await this.#readRevisions('share'))])
    if (this.#fresh(key)?.source === revision) return
    const groups = await this.#shareGroups()
    if (groups !== undefined) await this.#write(key, revision, encodeShareGroups(groups.toSorted()))
  }

  /** Such a document would stay indefinitely, and a restore would report its groups after they were deleted. */
  async #removeUnregistered(): Promise<void> {
    const { bucket, clusterId, image } = this.#deps
    const registered = (): readonly string[] =>
      [...image().brokers.keys()].map((id) => `${id}.json`)
    const brokers = registered().join()
    if (brokers === this.#sweptBrokers) return
    const prefix = shareGroupsPrefix(clusterId)
    for (const name of await bucket.list(prefix))
      if (/^\d+\.json$/.test(name) && !registered().includes(name))
        await bucket.remove(prefix + name)
    this.#sweptBrokers = brokers
  }

  /** Returns the document last written, unless it is due for a refresh. */
  #fresh(key: string): WrittenDocument | undefined {
    const last = this.#written.get(key)
    const isFresh = last !== undefined && this.#deps.ports.clock.nowMs() - last.atMs < refreshMs
    return isFresh ? last : undefined
  }

  async #write(key: string, source: WrittenDocument['source'], bytes: Uint8Array): Promise<void> {
    const { bucket, ports } = this.#deps
    const last = this.#fresh(key)
    if (last !== undefined && equalBytes(bytes, last.bytes)) {
      this.#written.set(key, { ...last, source })
      return
    }
    const atMs = ports.clock.nowMs()
    this.#written.delete(key)
    await bucket.put(key, [bytes])
    this.#written.set(key, { source, bytes, atMs })
  }
}
