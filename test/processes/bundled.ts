/**
 * Builds the bundled `sluice` command, as it ships in the package. Bundled commands and nodes start in half the time
 * that the sources need.
 */
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)

/** The path of the `sluice` command, which exists once `setup` has run. */
export const command = fileURLToPath(new URL('dist/app/cli/main.js', root))

/** Bundles the current sources. Runs before the tests that start processes, and before benchmarks. */
export async function setup(): Promise<void> {
  const path = new URL('scripts/entry/bundle.js', root).href
  const { bundle } = (await import(path)) as { readonly bundle: () => Promise<void> }
  await bundle()
}
