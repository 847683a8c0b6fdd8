/** Starts a node of this version on a copy of an archive, with free ports and the archive's date. */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import {
  configFileOf,
  spawnNode,
  waitForExit,
  waitForReady,
} from '../../src/app/local-cluster/node-process.ts'
import * as sdk from '../../src/app/sdk/index.ts'
import { shiftHostDate } from '../host-date.ts'
import { command as program, server } from '../processes/bundled.ts'
import { freePort } from '../processes/free-port.ts'
import { openKafkaSource } from '../processes/kafka-source.ts'
import { backupKey, environmentOf, nodeDirOf, settingsOf, storeUrlOf, unpack } from './archive.ts'
import { type OpenArchive, hourMs, writtenAtMs } from './feature.ts'

const limitMs = 120_000

/** With `restore point`, the node starts empty and is restored from the archive's object store. */
export async function openArchive(
  level: number,
  from: 'data directory' | 'restore point',
  stack: AsyncDisposableStack,
): Promise<OpenArchive> {
  const root = await mkdtemp(join(tmpdir(), 'sluice-formats-'))
  stack.defer(async () => rm(root, { recursive: true, force: true }))
  const { ids } = await unpack(level, root)
  const dir = from === 'data directory' ? root : join(root, 'restored')
  const storeUrl = storeUrlOf(root)
  const { sourcePort = '', warehouseUrl = '' } = ids
  const { bootstrap, saslAddress } = await configure(dir, [
    ...settingsOf(level, dir),
    `iceberg.warehouse.url=${warehouseUrl}`,
  ])
  const shiftMs = writtenAtMs + hourMs - Date.now()
  stack.defer(shiftHostDate(shiftMs))
  const source = stack.use(await openKafkaSource('mirrored', writtenAtMs))
  source.append('new')
  const variables = environmentOf(shiftMs, {
    [sourcePort]: source.port,
    [warehouseUrl]: storeUrlOf(dir),
  })
  const command = commandAt(bootstrap, variables)
  if (from === 'restore point')
    await command(
      'format',
      '--config',
      configFileOf(nodeDirOf(dir)),
      '--standalone',
      '--cluster-id',
      'RestoredFromAnArchiveA',
    )
  const node = spawnNode(nodeDirOf(dir), variables, server)
  stack.defer(async () => {
    if (!(await waitForExit(node.identity, 0))) process.kill(node.identity.pid, 'SIGKILL')
    await waitForExit(node.identity, limitMs)
  })
  await waitForReady(node, { limitMs, hasQuorum: async () => Promise.resolve(true) })
  const keyFile = join(dir, 'backup.key')
  await writeFile(keyFile, backupKey)
  if (from === 'restore point')
    await command(
      'backup',
      'restore',
      '--whole-cluster',
      '--store',
      storeUrl,
      '--key-file',
      keyFile,
    )
  return connect(bootstrap, { level, command, dir, storeUrl, ids, saslAddress }, stack)
}

/** Runs the `sluice` command of this version against a cluster, with the variables of `environmentOf`. */
export function commandAt(
  bootstrap: string,
  variables: Readonly<Record<string, string>>,
): OpenArchive['command'] {
  const env = { ...process.env, ...variables, SLUICE_BOOTSTRAP: bootstrap }
  return async (...args) =>
    (await promisify(execFile)(process.execPath, [program, ...args], { env })).stdout
}

/** Adds the SDK of this version. */
export function connect(
  bootstrap: string,
  opened: Pick<OpenArchive, 'level' | 'command' | 'dir' | 'storeUrl' | 'ids' | 'saslAddress'>,
  stack: AsyncDisposableStack,
): OpenArchive {
  const warnings: string[] = []
  const warn = (_fields: unknown, event: string): number => warnings.push(event)
  const logger = { debug: () => undefined, info: () => undefined, warn, error: warn }
  const client = stack.use(new sdk.Client({ bootstrap, logger }))
  const loadStreams = async () => import('../../src/features/streams/sdk/index.ts')
  return { ...opened, sdk, loadStreams, client, reader: client, warnings }
}

async function configure(dir: string, others: readonly string[]) {
  const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`
  const [bootstrap, saslAddress, quorum] = [await address(), await address(), await address()]
  const nodeDir = nodeDirOf(dir)
  const settings = [
    'node.id=1',
    'process.roles=broker,controller',
    `listeners=CLIENT://${bootstrap},USERS://${saslAddress},CONTROLLER://${quorum}`,
    'listener.security.protocol.map=CLIENT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'security.exceptions=anonymous-nodes,no-acls',
    `http.listener=${await address()}`,
    `controller.quorum.bootstrap.servers=${quorum}`,
    `log.dirs=${join(nodeDir, 'data')}`,
    `metadata.log.dir=${join(nodeDir, 'metadata')}`,
    'log.dir.reserve.bytes=67108864',
    ...others,
  ]
  await mkdir(nodeDir, { recursive: true })
  await writeFile(configFileOf(nodeDir), settings.join('\n'), { mode: 0o600 })
  return { bootstrap, saslAddress }
}
