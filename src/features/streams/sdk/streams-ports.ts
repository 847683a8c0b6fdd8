/**
 * The host's ports that need further files of the package: state stores and threads. The build of `sluice-client`
 * replaces this module with one that supplies none.
 */
import { threadLockKeeper } from '../../queues/host/lock-keeper.ts'
import { workerThreads } from '../../../host/system/threads/worker-threads.ts'
import { type ClientPorts } from '../../../client/cluster/cluster-view.ts'
import { type KeyValueStores } from '../../../ports/key-value-store.ts'

/** Entry point of the Streams worker threads. The build compiles it along with this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const threadProgram = new URL(`./thread.${extension}`, import.meta.url).href

const lockProgram = new URL(`../../queues/sdk/lock-thread.${extension}`, import.meta.url)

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

/** Each thread creates its own client from `clientOptions`. `lastToken` is what a token callback last returned. */
export function streamsPorts(
  clientOptions: object,
  lastToken: () => string | undefined,
): Pick<ClientPorts, 'stores' | 'threads' | 'lockKeeper'> {
  const lockKeeper = threadLockKeeper(lockProgram, () => {
    const token = lastToken()
    return token === undefined ? clientOptions : { ...clientOptions, sasl: { token } }
  })
  return { stores: lazyStores, threads: workerThreads(threadProgram, clientOptions), lockKeeper }
}
