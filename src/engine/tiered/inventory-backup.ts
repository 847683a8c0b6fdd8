/**
 * Uploads the cluster's inventory (`core/tiered/inventory.ts`) and the names of its share groups, once any topic uses
 * tiered storage. The serving broker with the lowest ID writes the inventory, and each broker writes the share groups
 * that it coordinates.
 */
import { equalBytes } from '../../base/bytes.ts'
import { shareStateTopic } from '../../core/api/internal-topics.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { encodeInventory, encodeShareGroups } from '../../core/tiered/documents.ts'
import { inventoryOf } from '../../core/tiered/inventory.ts'
import { inventoryKey, shareGroupsPrefix } from '../../core/tiered/keys.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { isStoreRequired } from '../../core/config/effective-config.ts'
import { type TierDeps } from './tier-deps.ts'

/**
 * Lists the share groups that this broker coordinates. Resolves to undefined while a coordinator shard is unavailable.
 */
export type ShareGroupIds = () => Promise<readonly string[] | undefined>

/**
 * Unchanged documents are rewritten after this time, in case a late write from another broker or process replaced them.
 */
const refreshMs = 3_600_000

export class InventoryBackup {
  readonly #deps: TierDeps
  readonly #shareGroups: ShareGroupIds
  readonly #written = new Map<string, { readonly bytes: Uint8Array; readonly atMs: number }>()
  #encoded: { readonly image: MetadataImage; readonly bytes: Uint8Array } | undefined

  constructor(deps: TierDeps, shareGroups: ShareGroupIds) {
    this.#deps = deps
    this.#shareGroups = shareGroups
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { viewer, clusterId } = this.#deps
    const image = this.#deps.image()
    if (!isStoreRequired(image)) return
    if (isLowestBroker(image, viewer.nodeId))
      await this.#write(inventoryKey(clusterId), this.#encode(image))
    else this.#written.delete(inventoryKey(clusterId))
    const groups = image.topicIds.has(shareStateTopic) ? await this.#shareGroups() : undefined
    if (groups === undefined) return
    const key = `${shareGroupsPrefix(clusterId)}${viewer.nodeId}.json`
    await this.#write(key, encodeShareGroups(groups.toSorted()))
  }

  #encode(image: MetadataImage): Uint8Array {
    if (this.#encoded?.image !== image)
      this.#encoded = { image, bytes: encodeInventory(inventoryOf(image, this.#deps.viewer)) }
    return this.#encoded.bytes
  }

  async #write(key: string, bytes: Uint8Array): Promise<void> {
    const { bucket, ports } = this.#deps
    const atMs = ports.clock.nowMs()
    const last = this.#written.get(key)
    if (last !== undefined && atMs - last.atMs < refreshMs && equalBytes(bytes, last.bytes)) return
    this.#written.delete(key)
    await bucket.put(key, [bytes])
    this.#written.set(key, { bytes, atMs })
  }
}
