/**
 * The lock keeper on the real host. Its thread needs further files of the package, so the build of `sluice-client`
 * replaces this module with one that supplies no port.
 */
import { type ClientCopy } from '../../../app/sdk/sdk-feature.ts'
import { type ClientPorts } from '../../../client/cluster/cluster-view.ts'
import { threadLockKeeper } from '../host/lock-keeper.ts'

/** The build compiles the thread's program along with this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const lockProgram = new URL(`./lock-thread.${extension}`, import.meta.url)

export function queuePorts({ options, lastToken }: ClientCopy): Pick<ClientPorts, 'lockKeeper'> {
  const lockKeeper = threadLockKeeper(lockProgram, () => {
    const token = lastToken()
    return token === undefined ? options : { ...options, sasl: { token } }
  })
  return { lockKeeper }
}
