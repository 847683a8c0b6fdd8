// Prints the lock file with each package's tarball URL at the registry given as an argument. The lock file names no
// registry, and without these URLs npm first fetches the full version list of every package.
import { readFileSync } from 'node:fs'

const registry = process.argv[2].replace(/\/$/, '')
const lock = JSON.parse(readFileSync(new URL('../../package-lock.json', import.meta.url), 'utf8'))
for (const [path, entry] of Object.entries(lock.packages)) {
  if (path === '') continue
  const name = entry.name ?? path.split('node_modules/').at(-1)
  entry.resolved = `${registry}/${name}/-/${name.split('/').at(-1)}-${entry.version}.tgz`
}
console.log(JSON.stringify(lock))
