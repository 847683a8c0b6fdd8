// Prints the lock file with the address of each package's archive at the registry given as argument. The lock file names no
// registry, and without addresses npm first fetches the list of all versions of every package.
import { readFileSync } from 'node:fs'

const registry = process.argv[2].replace(/\/$/, '')
const lock = JSON.parse(readFileSync(new URL('../../package-lock.json', import.meta.url), 'utf8'))
for (const [path, entry] of Object.entries(lock.packages)) {
  if (path === '') continue
  const name = entry.name ?? path.split('node_modules/').at(-1)
  entry.resolved = `${registry}/${name}/-/${name.split('/').at(-1)}-${entry.version}.tgz`
}
console.log(JSON.stringify(lock))
