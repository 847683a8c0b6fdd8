/**
 * The host's ports that only Streams applications use: state stores and worker threads. The build of `sluice-client`
 * replaces this module with one that supplies none.
 */
import { workerThreads } from '../../edge/system/threads/worker-threads.ts'
import { type ClientPorts } from '../../engine/client/cluster/cluster-view.ts'
import { type KeyValueStores } from '../../engine/ports/key-value-store.ts'

/** Entry point of the Streams worker threads. The build compiles it along with this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const threadProgram = new URL(`../streams/thread.${extension}`, import.meta.url).href

/** Loads LevelDB only when a program opens a state store. */
const lazyStores: KeyValueStores = {
  open: async (path, options) => {
    const { levelStores } = await import('../../edge/leveldb/level-stores.ts')
    return levelStores().open(path, options)
  },
}

/** Each worker thread creates its own client from `clientOptions`. */
export function streamsPorts(clientOptions: object): Pick<ClientPorts, 'stores' | 'threads'> {
  return { stores: lazyStores, threads: workerThreads(threadProgram, clientOptions) }
}
