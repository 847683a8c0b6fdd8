/**
 * Caches the libraries and programs that tests need. Each set is downloaded once, into a directory outside the
 * repository.
 */
import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'

const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'sluice-interop')

/** For programs that root starts as another user, who cannot enter root's home directory. */
export const publicCache = process.getuid?.() === 0 ? '/var/cache/sluice-interop' : cache

/** Returns the cache directory `name`, and calls `fetch` to fill it on first use. */
export async function cachedDownload(
  name: string,
  fetch: (dir: string) => Promise<unknown>,
  parent = cache,
): Promise<string> {
  const dir = join(parent, name)
  if (existsSync(join(dir, '.complete'))) return dir
  await mkdir(dir, { recursive: true })
  // One failed request to a registry must not fail CI.
  await fetch(dir).catch(async () => {
    await rm(dir, { recursive: true })
    await mkdir(dir)
    await fetch(dir)
  })
  await writeFile(join(dir, '.complete'), '')
  return dir
}
