/** The object stores and the table encoder of a test cluster's nodes. */
import { warehouseUrlOf } from '../../tables/core/settings/table-settings.ts'
import { openObjectStore, storeAddressOf } from '../host/open-store.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type TableEncoder } from '../../tables/ports/table-encoder.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'

export type NewTableEncoder = (compressor: Compressor) => TableEncoder

/** The stores on the real disk, whose calls do not end when a simulated process is killed. */
export class DiskStores {
  readonly #writes = new Set<Promise<unknown>>()

  /** Opens a store with a `file:` URL on the real disk. Any other stays in memory. */
  portsFor(
    { openObjectStore: inMemory }: Ports,
    isAlive: () => boolean,
  ): Pick<Ports, 'openObjectStore'> {
    return {
      openObjectStore: async (settings) => {
        const address = storeAddressOf(settings)
        if (inMemory !== undefined && !address.url.startsWith('file:')) return inMemory(settings)
        const store = await openObjectStore(address)
        return {
          url: store.url,
          get: store.get.bind(store),
          read: store.read.bind(store),
          list: store.list.bind(store),
          put: async (...args) => this.#write(isAlive, async () => store.put(...args)),
          swap: async (...args) => this.#write(isAlive, async () => store.swap(...args)),
          remove: async (...args) => this.#write(isAlive, async () => store.remove(...args)),
        }
      },
    }
  }

  /** Waits for the writes in flight. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#writes)
  }

  async #write<T>(isAlive: () => boolean, start: () => Promise<T>): Promise<T> {
    if (!isAlive()) throw new ObjectStoreFault('the broker has stopped')
    const write = start()
    this.#writes.add(write)
    return write.finally(() => this.#writes.delete(write))
  }
}

/** Loads the Parquet encoder before a cluster with a warehouse starts, because virtual time cannot wait for an import. */
export async function loadTableEncoder(
  settings: Readonly<Record<string, string>>,
): Promise<NewTableEncoder | undefined> {
  if (
    warehouseUrlOf({ 'iceberg.warehouse.url': '', 'remote.log.storage.url': '', ...settings }) ===
    ''
  )
    return undefined
  try {
    return (await import('../../tables/host/inline-encoder.ts')).inlineTableEncoder
  } catch (cause) {
    // The libraries are ES modules, which Jest cannot require. A test of tiered storage does not need them.
    if ((settings['iceberg.warehouse.url'] ?? '') === '') return undefined
    throw new Error(
      'Iceberg tables need a test runner that can require ES modules, such as Vitest or node:test.',
      { cause },
    )
  }
}
