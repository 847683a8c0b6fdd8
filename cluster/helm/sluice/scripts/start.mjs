// The command of every pod. It prepares the node and then runs `sluice start` in this process, which receives SIGTERM.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { command, retry } from './clients.mjs'
import { formatIfNew, joinQuorum, recordClusterId } from './identity.mjs'
import { placementOf } from './placement.mjs'
import { isSecuring, nodeOf, settingsOf } from './settings.mjs'

const { env } = process
const configPath = `${import.meta.dirname}/node.yaml`
// A node warns of a file without settings.
const configOptions = readFileSync(configPath, 'utf8') === '{}' ? [] : [`--config=${configPath}`]
const release = JSON.parse(readFileSync(`${import.meta.dirname}/release.json`, 'utf8'))
const node = nodeOf(release, env)
/** The startup probe waits for this file during the securing rounds. */
const inQuorumPath = '/tmp/in-quorum'
if (isSecuring(release)) rmSync(inQuorumPath, { force: true })

// Process 1 of a container ignores a signal that has no handler.
const stop = () => process.exit(0)
process.on('SIGTERM', stop)
try {
  Object.assign(env, settingsOf(release, env, await placementOf(release, node)))
  if (release.protocol.startsWith('SASL_') && env.SLUICE_PASSWORD.endsWith('\n'))
    console.error(
      'The password in the SASL Secret ends with a newline, which clients must send too.',
    )
  await formatIfNew(release, node, configOptions)
} catch (cause) {
  console.error(cause.message)
  process.exit(1)
}

// A formatted node does not depend on the API server, so this continues in the background. It gets a head start,
// because loading the server blocks the event loop.
const report = (cause) => console.error(cause.message)
const recorded = retry('the Kubernetes API', () => recordClusterId(release)).catch(report)
await Promise.race([recorded, sleep(2000)])
process.off('SIGTERM', stop)

process.argv = [process.execPath, command, 'start', ...configOptions]
// The import resolves when the node is ready, or has failed to start.
await import(command)
if (process.exitCode) process.exit()
joinQuorum(release, node)
  .then(() => isSecuring(release) && writeFileSync(inQuorumPath, ''))
  .catch(report)
