/** `npm run interop -- apps`: gives each application a new three-node cluster, and cleans up after it. */
import { spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from '../../../src/app/sdk/index.ts'
import { stopChild } from '../../bench/child.ts'
import { cleanUpOnSignals, registerCleanup, runCleanups } from '../../bench/cleanup.ts'
import { setup as bundle } from '../../processes/bundled.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { isInstalled } from '../external-programs.ts'
import { type Application, type Environment } from './application.ts'
import { BrokerKills } from './broker-kills.ts'
import { debezium } from './debezium.ts'
import { flink } from './flink.ts'
import { kafkaStreams } from './kafka-streams.ts'
import { spark } from './spark.ts'
import { spring } from './spring.ts'

const applications = [
  flink,
  spark,
  debezium(),
  kafkaStreams('classic'),
  kafkaStreams('streams'),
  spring,
]
export const applicationNames = applications.map(({ name }) => name)
const stopTimeoutMs = 30_000

/** Runs the named applications, or all if `names` is empty. Returns the exit status. */
export async function runApplications(names: readonly string[]): Promise<number> {
  const unknown = names.find((name) => !applicationNames.includes(name))
  if (unknown !== undefined) {
    console.error(`Unknown application '${unknown}'. Choose from: ${applicationNames.join(', ')}.`)
    return 2
  }
  if (!isInstalled('javac', '-version') || !isInstalled('mvn', '-version')) {
    console.error('The applications need JDK 25 and Maven. Put javac and mvn in PATH.')
    return 2
  }
  cleanUpOnSignals()
  await bundle()
  let status = 0
  for (const application of applications)
    if (names.length === 0 || names.includes(application.name))
      if (!(await passes(application))) status = 1
  return status
}

async function passes(application: Application): Promise<boolean> {
  const startMs = performance.now()
  const report = (line: string): void => {
    const seconds = Math.round((performance.now() - startMs) / 1000)
    console.log(`${application.name} (${seconds} s): ${line}`)
  }
  const dir = await mkdtemp(join(tmpdir(), `sluice-${application.name}-`))
  const failure = new AbortController()
  let hasFailed = false
  registerCleanup(async () => (hasFailed ? undefined : rm(dir, { recursive: true, force: true })))
  try {
    const cluster = await startTemporaryCluster()
    registerCleanup(cluster[Symbol.asyncDispose])
    registerCleanup(async () => {
      for (const node of cluster.status.nodes)
        await copyFile(join(node.dir, 'node.log'), join(dir, `node-${node.id}.log`))
    })
    const { bootstrap } = cluster
    const client = new Client({ bootstrap })
    registerCleanup(async () => client.close())
    const environment = { client, bootstrap, dir, spawn: spawner(dir, failure) }
    const run = new BrokerKills(application, { ...environment, cluster, failure, report })
    report(`passed: ${await run.run()}`)
  } catch (cause) {
    hasFailed = true
    report(`FAILED: ${cause instanceof Error ? cause.message : String(cause)}`)
    report(`the logs of the application and the nodes are in ${dir}`)
  } finally {
    failure.abort()
    await runCleanups()
  }
  return !hasFailed
}

function spawner(dir: string, failure: AbortController): Environment['spawn'] {
  return (name, [program = '', ...args], { user, stopSignal = 'SIGKILL' } = {}) => {
    const log = openSync(join(dir, `${name}.log`), 'a')
    const child = spawn(program, args, { cwd: dir, stdio: ['ignore', log, log], ...user })
    closeSync(log)
    child.on('error', (cause) => {
      failure.abort(cause)
    })
    child.on('exit', (status, signal) => {
      failure.abort(new Error(`${name} exited with ${signal ?? `status ${status}`}`))
    })
    registerCleanup(async () => {
      child.kill(stopSignal)
      await stopChild(child, stopTimeoutMs)
    })
  }
}
