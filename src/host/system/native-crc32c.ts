/**
 * Installs a hardware-accelerated CRC32C in `base/crc32c`, if the optional native package is available.
 *
 * Measure the package before you update it. On x64, version 1.10.8 takes four times as long as 1.10.6 for a batch of
 * 48 KiB, and every replica checksums every batch.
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
