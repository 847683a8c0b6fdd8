// Runs `sluice apply` on the value apply.resources, once the cluster responds.
import { spawnSync } from 'node:child_process'
import { command, retry, sluice } from './clients.mjs'

await retry('the cluster', () => sluice('topic', 'list')).catch((cause) => {
  console.error(cause.message)
  process.exit(1)
})
const args = ['apply', `--file=${import.meta.dirname}/resources.yaml`, ...process.argv.slice(2)]
process.exitCode = spawnSync('node', [command, ...args], { stdio: 'inherit' }).status ?? 1
