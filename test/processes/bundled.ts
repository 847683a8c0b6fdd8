/**
 * Builds the bundled `sluice` command, as it ships in the package. Bundled commands and nodes start in half the time
 * that the sources need.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)

/** The path of the `sluice` command, which exists once `setup` has run. */
export const command = fileURLToPath(new URL('dist/app/cli/main.js', root))

/** The module behind `command` that has every command, and runs one each time it is loaded. */
export const reloadable = fileURLToPath(new URL('dist/app/cli/commands.js', root))

/** The path of the server's entry point, for `LocalCluster`. */
export const server = fileURLToPath(new URL('dist/app/server/main.js', root))

let bundling: Promise<void> | undefined

/** Bundles the current sources, once. Runs before each project of tests that start processes, and before benchmarks. */
export async function setup(): Promise<void> {
  await (bundling ??= bundleSources())
}

async function bundleSources(): Promise<void> {
  // The stages of one run of `scripts/check.ts` share a bundle. Any other build removes the marker.
  const runId = process.env['CHECK_RUN_ID']
  const marker = runId === undefined ? undefined : new URL(`dist/app/.run-${runId}`, root)
  if (marker !== undefined && existsSync(marker)) return
  const path = new URL('scripts/entry/bundle.js', root).href
  const { bundle } = (await import(path)) as { readonly bundle: () => Promise<void> }
  await bundle()
  if (marker !== undefined) writeFileSync(marker, '')
}
