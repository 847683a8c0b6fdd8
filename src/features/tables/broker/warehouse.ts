/** Opens a broker's warehouse on first use, so that a cluster without tables sends it no request. */
import { isUuid, topicId, type TopicId } from '../../../base/id.ts'
import { warehouseKey, warehouseUrlOf } from '../settings.ts'
import { tablePrefix, warehousePrefix } from '../core/table/layout.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type WarehouseDeps } from './table-deps.ts'
import { TableStore } from './table-store.ts'
import { Bucket, StoreCheck } from '../../tiered-storage/index.ts'

/** One failed upload among a commit's many should not discard the others. */
const retryBudgetMs = 5000
/** All but a writer's requests are small, and most have a caller that waits. */
const sharedTimeoutMs = 3000

/** Every method rejects with `ObjectStoreFault`. */
export class Warehouse {
  readonly #deps: WarehouseDeps
  #opening: Promise<StoreCheck> | undefined
  #sharedBucket: Bucket | undefined

  /** `tierCheck` is the store of tiered storage, which is the default warehouse. */
  constructor(deps: WarehouseDeps, tierCheck: StoreCheck | undefined) {
    this.#deps = deps
    const { settings } = deps.nodeConfig
    if (tierCheck !== undefined && warehouseUrlOf(settings) === settings['remote.log.storage.url'])
      this.#opening = Promise.resolve(tierCheck)
  }

  isConfigured(): boolean {
    return warehouseUrlOf(this.#deps.nodeConfig.settings) !== ''
  }

  /** The topics that have objects in the warehouse. */
  async topicIds(): Promise<readonly TopicId[]> {
    if (!this.isConfigured()) return []
    const bucket = await this.#bucket(undefined)
    const names = await bucket.list(warehousePrefix(this.#deps.identity.clusterId))
    return names.flatMap((name) => (isUuid(name.slice(0, -1)) ? [topicId(name.slice(0, -1))] : []))
  }

  /** `signal` cancels the table's requests. By default they end with the broker. */
  async table(id: TopicId, signal?: AbortSignal): Promise<TableStore> {
    const [check, bucket] = [await this.#open(), await this.#bucket(signal)]
    return new TableStore({
      bucket,
      prefix: tablePrefix(this.#deps.identity.clusterId, id),
      entropy: this.#deps.ports.entropy,
      ensureChecked: async () => check.ensurePassed(await this.#bucket(undefined)),
    })
  }

  async #bucket(signal: AbortSignal | undefined): Promise<Bucket> {
    const { ports, nodeConfig, background } = this.#deps
    const { store } = await this.#open()
    const timeoutMs = nodeConfig.settings['remote.log.request.timeout.ms']
    const options = { store, clock: ports.clock, entropy: ports.entropy, timeoutMs, retryBudgetMs }
    if (signal !== undefined) return new Bucket({ ...options, signal })
    this.#sharedBucket ??= new Bucket({
      ...options,
      timeoutMs: Math.min(timeoutMs, sharedTimeoutMs),
      signal: background.signal,
    })
    return this.#sharedBucket
  }

  async #open(): Promise<StoreCheck> {
    this.#opening ??= this.#openStore().catch((cause: unknown) => {
      this.#opening = undefined
      throw cause
    })
    return this.#opening
  }

  async #openStore(): Promise<StoreCheck> {
    const { ports, identity, nodeConfig } = this.#deps
    const url = warehouseUrlOf(nodeConfig.settings)
    const settings = { ...nodeConfig.settings, 'remote.log.storage.url': url }
    const store = url === '' ? undefined : await ports.openObjectStore?.(settings)
    if (store !== undefined) return new StoreCheck(store, { ports, ...identity })
    const message = `${warehouseKey} is not set on broker ${identity.nodeId}. Set it on all nodes and restart them`
    throw new ObjectStoreFault(message, 'unusable')
  }
}
