/**
 * The host's ports that need further files of the package: state stores and threads. The build of `sluice-client`
 * replaces this module with one that supplies none.
 */
import { workerThreads } from '../../../host/system/threads/worker-threads.ts'
import { type ClientPorts } from '../../../client/cluster/cluster-view.ts'
import { type KeyValueStores } from '../../../ports/key-value-store.ts'
import { type ClientCopy } from '../../../app/sdk/sdk-feature.ts'

/** Entry point of the Streams worker threads. The build compiles it along with this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const threadProgram = new URL(`./thread.${extension}`, import.meta.url).href

/** Loads LevelDB only when a program opens a state store. */
const lazyStores: KeyValueStores = {
  open: async (path, options) => {
    const { levelStores } = await import('../../../host/leveldb/level-stores.ts')
    return levelStores().open(path, options)
  },
  makePrivate: async (directory) => {
    const { levelStores } = await import('../../../host/leveldb/level-stores.ts')
    return levelStores().makePrivate?.(directory)
  },
}

/** Each thread creates its own client. */
export function streamsPorts({ options }: ClientCopy): Pick<ClientPorts, 'stores' | 'threads'> {
  return { stores: lazyStores, threads: workerThreads(threadProgram, options) }
}
