/**
 * Loads the original .proto files from disk for the reflection service. They are in `proto/` at the package root, next
 * to `src/` and `dist/`. Only nodes use this file; the SDK never does.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadSync, type Options, type PackageDefinition } from '@grpc/proto-loader'

/** Loads the given files under `proto/` together. The result is not cached. */
export function loadWith(paths: readonly string[], options: Options): PackageDefinition {
  return loadSync([...paths], { ...options, includeDirs: [findProtoDirectory()] })
}

function findProtoDirectory(): string {
  let at = dirname(fileURLToPath(import.meta.url))
  while (!existsSync(join(at, 'proto', 'sluice', 'v1', 'log.proto'))) {
    const parent = dirname(at)
    if (parent === at)
      throw new Error('The proto directory of the package is missing: reinstall the package.')
    at = parent
  }
  return join(at, 'proto')
}
