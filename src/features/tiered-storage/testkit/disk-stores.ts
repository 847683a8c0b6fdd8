/** The object stores of a test cluster's nodes, under the real clock. */
import { openObjectStore, storeAddressOf } from '../host/open-store.ts'
import { type Ports } from '../../../ports/ports.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'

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
