/**
 * Loads the .proto files from the disk, as they were written, for reflection. They lie in `proto/` at the top
 * of the package, above `src/` as above `dist/`. Only nodes come here, never the SDK.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadSync, type Options, type PackageDefinition } from '@grpc/proto-loader'

/** Files under `proto/` loaded together, at each call. */
export function loadWith(paths: readonly string[], options: Options): PackageDefinition {
  return loadSync([...paths], { ...options, includeDirs: [findFolder()] })
}

function findFolder(): string {
  let at = dirname(fileURLToPath(import.meta.url))
  while (!existsSync(join(at, 'proto', 'sluice', 'v1', 'log.proto'))) {
    const above = dirname(at)
    if (above === at)
      throw new Error('The proto directory of the package is missing: reinstall the package.')
    at = above
  }
  return join(at, 'proto')
}
