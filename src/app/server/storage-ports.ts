/** The engine ports for offline tools that format or read log directories. */
import { levelStores } from '../../edge/leveldb/level-stores.ts'
import { useNativeCrc32c } from '../../edge/system/native-crc32c.ts'
import { systemClock } from '../../edge/system/system-clock.ts'
import { systemEntropy } from '../../edge/system/system-entropy.ts'
import { systemFileStore } from '../../edge/system/files/system-file-store.ts'
import { type Ports } from '../../engine/ports/ports.ts'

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
