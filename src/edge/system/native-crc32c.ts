/**
 * Installs a hardware-accelerated CRC32C (3 to 4 GB/s) in `base/crc32c`, if the optional native package is available.
 */
import type * as Crc32 from '@node-rs/crc32'
import { installNativeCrc32c } from '../../base/crc32c.ts'
import { optionalModule } from './optional-module.ts'

let isRequested = false

/**
 * Call at startup. The package loads asynchronously, and until then the JavaScript implementation computes the same
 * values.
 */
export function useNativeCrc32c(): void {
  if (isRequested) return
  isRequested = true
  optionalModule('@node-rs/crc32').then(
    (found) => {
      const native = found as typeof Crc32 | undefined
      if (native !== undefined) installNativeCrc32c((bytes, seed) => native.crc32c(bytes, seed))
    },
    () => undefined,
  )
}
