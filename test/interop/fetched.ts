/** Libraries that only `npm run interop` needs. Each set is fetched once, into a cache folder outside this tree. */
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'

const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'sluice-interop')

/** The folder `name`, after `fetch` has filled it. */
export async function fetched(
  name: string,
  fetch: (dir: string) => Promise<unknown>,
): Promise<string> {
  const dir = join(cache, name)
  if (existsSync(join(dir, '.complete'))) return dir
  await mkdir(dir, { recursive: true })
  await fetch(dir)
  await writeFile(join(dir, '.complete'), '')
  return dir
}
