/** The ports for offline tools that format or read log directories. */
import { levelStores } from '../../host/leveldb/level-stores.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { systemClock } from '../../host/system/system-clock.ts'
import { systemEntropy } from '../../host/system/system-entropy.ts'
import { systemFileStore } from '../../host/system/files/system-file-store.ts'
import { type Ports } from '../../ports/ports.ts'

/** These ports have no network, and discard all log output. */
export function storagePorts(): Pick<
  Ports,
  'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'
> {
  useNativeCrc32c()
  return {
    clock: systemClock(),
    entropy: systemEntropy(),
    files: systemFileStore(),
    stores: levelStores(),
    telemetry: { log: () => undefined },
  }
}
