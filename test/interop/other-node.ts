/** Downloads another version of Node.js from npm, once. These are the packages that the package `node` installs. */
import { join } from 'node:path'
import { cachedDownload } from './download-cache.ts'
import { outputOf } from './external-programs.ts'

/** Returns the path of the program. */
export async function otherNode(version: string): Promise<string> {
  const platform = `${process.platform}-${process.arch}`
  const name = platform === 'darwin-arm64' ? `node-bin-${platform}` : `node-${platform}`
  const dir = await cachedDownload(`node-${version}`, async (into) =>
    outputOf(
      'npm',
      ['install', '--prefix', into, '--no-audit', '--no-fund', `${name}@${version}`],
      { limitMs: 300_000 },
    ),
  )
  return join(dir, 'node_modules', name, 'bin/node')
}
