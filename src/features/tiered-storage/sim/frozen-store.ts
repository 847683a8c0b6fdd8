/** A copy of a simulated bucket, for restores and checkers. */
import { type ObjectStore } from '../ports/object-store.ts'

/** A read-only store with the contents that a bucket had at one moment. It responds at once. */
export function frozenStore(objects: ReadonlyMap<string, Uint8Array>): ObjectStore {
  const readOnly = async (): Promise<never> => Promise.reject(new Error('a restore never writes'))
  return {
    url: 'sim://copy',
    get: async (key) => {
      const bytes = objects.get(key)
      return Promise.resolve(bytes && { bytes, version: '' })
    },
    read: async (key, { position, length }) =>
      Promise.resolve(objects.get(key)?.slice(position, position + length)),
    list: async (prefix) => {
      const keys = [...objects.keys()].filter((key) => key.startsWith(prefix))
      const names = keys.map((key) => key.slice(prefix.length).replace(/\/.*/, '/'))
      return Promise.resolve([...new Set(names)].toSorted())
    },
    put: readOnly,
    swap: readOnly,
    remove: readOnly,
  }
}
