/**
 * The threads of workers on the real host. They need further files of the package, so the build of `sluice-client`
 * replaces this module with one that supplies no port.
 */
import { existsSync } from 'node:fs'
import { type ClientCopy } from '../../../app/sdk/sdk-feature.ts'
import { type ClientPorts } from '../../../client/cluster/cluster-view.ts'
import { ThreadPool } from '../host/handler-pool.ts'
import { threadLockKeeper } from '../host/lock-keeper.ts'

/** The build compiles the threads' programs along with this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const lockProgram = new URL(`./lock-thread.${extension}`, import.meta.url)
const handlerProgram = new URL(`./handler-thread.${extension}`, import.meta.url)

export function queuePorts({
  options,
  lastToken,
}: ClientCopy): Pick<ClientPorts, 'lockKeeper' | 'handlerThreads'> {
  const lockKeeper = threadLockKeeper(lockProgram, () => {
    const token = lastToken()
    return token === undefined ? options : { ...options, sasl: { token } }
  })
  // A bundle lacks the program.
  if (!existsSync(handlerProgram)) return { lockKeeper }
  return {
    lockKeeper,
    handlerThreads: { open: (spec) => new ThreadPool(handlerProgram.href, spec) },
  }
}
